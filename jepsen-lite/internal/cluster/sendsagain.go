package cluster

import "errors"

// MakeHAProxyRepeatWrites changes the haproxy.cfg in a folder so that HAProxy repeats writes that
// it has already sent. This is a planted bug: tests check that writes executed twice are then
// found.
func MakeHAProxyRepeatWrites(folder string) error {
	const guard, mode = "    http-request disable-l7-retry unless read\n", "    option http-server-close\n"
	h := HAProxy{Folder: folder}
	return errors.Join(h.Replace(guard, ""), h.Replace(mode, mode+"    retry-on all-retryable-errors\n"))
}
