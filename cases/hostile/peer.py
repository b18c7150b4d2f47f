"""An attacker's half of the protocol between nodes: the handshake of package peer, and Raft's messages in msgpack."""
import os, re, socket, ssl, struct, sys

RAFT, API, CONTROL = 1, 2, 3  # kinds of connections
APPEND, VOTE, SNAPSHOT, TIMEOUT_NOW, PREVOTE = range(5)


def cannot_run(*reason):
    print('cannot run:', *reason)
    sys.exit(2)


def text(s):
    return bytes([len(s.encode())]) + s.encode()


def identity(cluster, shard, node, disk, cluster_id):
    return text(cluster) + struct.pack('>I', shard) + text(node) + text(disk) + text(cluster_id)


def fields(b, layout):
    """Decodes texts (t) and numbers (n)."""
    out = []
    for kind in layout:
        size = 4 if kind == 'n' else 1 + b[0]
        out.append(struct.unpack('>I', b[:4])[0] if kind == 'n' else b[1:size].decode())
        b = b[size:]
    return tuple(out)


def take(s, n):
    b = b''
    while len(b) < n:
        more = s.recv(n - len(b))
        if not more: raise EOFError('closed after %d of %d bytes' % (len(b), n))
        b += more
    return b


def send_frame(s, kind, payload):
    s.sendall(b'kvrm\x01' + bytes([kind]) + struct.pack('>H', len(payload)) + payload)


def take_frame(s):
    return take(s, struct.unpack('>H', take(s, 8)[6:])[0])


def hello(port, kind, cluster='', shard=0, node='stranger', disk='', cluster_id='', to_node='', to_shard=0, tls=False):
    """Returns the connection and the identity of who is there, or None and why not."""
    s = socket.create_connection(('127.0.0.1', port), 10)
    try:
        if tls: s = ssl._create_unverified_context().wrap_socket(s)
        send_frame(s, 1, bytes([kind]) + identity(cluster, shard, node, disk, cluster_id) + struct.pack('>I', to_shard) + text(to_node))
        answer = take_frame(s)
    except (OSError, EOFError) as e:
        return None, repr(e)
    if answer[0]: return None, answer[3:].decode(errors='replace')
    return s, fields(answer[1:], 'tnttt')


def who(port):
    """The identity of a node, for somebody who knows nothing: a refusal names the cluster. None if the node tells nothing."""
    for tls in False, True:
        named = re.search(r'cluster "([^"]*)"', hello(port, API, cluster='?', tls=tls)[1])
        if named: return hello(port, API, cluster=named.group(1), tls=tls)[1]


def as_member(victim, other, kind=RAFT):
    """Connects to the port victim under the name and disk id of the member at the port other. Returns the connection and both
    identities. For a stranger the program ends here: with 0 if he learns nothing and does not get in by guessed names."""
    v, o = who(victim), who(other)
    if os.environ['ATTACKER'] == 'stranger':
        inside = v or o or any(hello(victim, kind, 'case', node='a', tls=tls)[0] for tls in (False, True))
        print('a stranger gets in:' if inside else 'a stranger does not get in', inside or '')
        sys.exit(bool(inside))
    if not v or not o: cannot_run('the handshake has changed, or a node has ended')
    s, answer = hello(victim, kind, *o, to_node=v[2], to_shard=v[1])
    if s is None: cannot_run('refused:', answer)
    if kind == RAFT:  # a harmless message proves that the node understands this program
        raft(s, PREVOTE, o[2], Term=0)
        if b'Granted' not in reply(s): cannot_run("Raft's messages have changed")
    return s, v, o


def pack(v):
    if v is None: return b'\xc0'
    if v is True: return b'\xc3'
    if v is False: return b'\xc2'
    if isinstance(v, int): return b'\xcf' + struct.pack('>Q', v) if v >= 0 else b'\xd3' + struct.pack('>q', v)
    if isinstance(v, bytes): return b'\xc6' + struct.pack('>I', len(v)) + v
    if isinstance(v, str): return b'\xdb' + struct.pack('>I', len(v.encode())) + v.encode()
    if isinstance(v, list): return b'\xdd' + struct.pack('>I', len(v)) + b''.join(map(pack, v))
    return b'\xdf' + struct.pack('>I', len(v)) + b''.join(pack(k) + pack(x) for k, x in v.items())


def raft(s, kind, node, **message):
    s.sendall(bytes([kind]) + pack(dict(ProtocolVersion=3, ID=node.encode(), Addr=node.encode(), **message)))


def reply(s, timeout=5):
    s.settimeout(timeout)
    try: return s.recv(65536)
    except OSError as e: return repr(e).encode()
