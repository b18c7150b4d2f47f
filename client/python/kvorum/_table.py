"""The slot table, as GET /v1/cluster/table returns it."""

from ._data import Json


class Table:
    def __init__(self, reply: Json) -> None:
        self.epoch = int(reply["epoch"])
        self.version = int(reply["version"])
        self.addresses = [str(node["api_address"]) for node in reply.get("nodes") or ()]
        self._slots: list[int] = reply["slots"] or []
        if len(self._slots) != 256:
            raise ValueError("the node does not know the slots yet")
        # For each divided slot: the first bucket and the shard of each part, in ascending order.
        self._parts: dict[int, list[tuple[int, int]]] = {}
        for division in reply.get("divisions") or ():
            parts = [(part["first_bucket"], part["shard"]) for part in division["parts"]]
            self._parts.update(dict.fromkeys(division["slots"], parts))

    def shard_of(self, key: bytes) -> int:
        """The slot of a key is its last byte, and its bucket in the slot is the lowest byte of its CRC-32C."""
        shard = self._slots[key[-1]]
        if parts := self._parts.get(key[-1]):
            bucket = _crc32c(key) & 0xFF
            for first_bucket, owner in parts:
                if first_bucket <= bucket:
                    shard = owner
        return shard


def _crc32c_of_byte(crc: int) -> int:
    for _ in range(8):
        crc = (crc >> 1) ^ (0x82F63B78 if crc & 1 else 0)
    return crc


_CRC32C_TABLE = [_crc32c_of_byte(byte) for byte in range(256)]


def _crc32c(data: bytes) -> int:
    """The standard library has only the CRC-32 with another polynomial."""
    crc = 0xFFFFFFFF
    for byte in data:
        crc = _CRC32C_TABLE[(crc ^ byte) & 0xFF] ^ (crc >> 8)
    return crc ^ 0xFFFFFFFF
