// Package archive reads and writes backups. A backup is JSON lines:
//
//	{"format":"kvorum-backup","version":1,"cluster":"prod",...}     Header
//	{"key":"a","value":"1","revision":7}                            wire.Entry, one for each key, in no order
//	{"complete":true,"count":1,"sha256":"..."}                      End
//
// The last line has the SHA-256 of all bytes before it, so a backup that was cut or damaged is
// recognised.
package archive
