// Package textfile reads the files that people write, as editors and shells save them.
package textfile

import (
	"bytes"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Read returns the Plain content of a file.
func Read(path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	return Plain(content), err
}

// Plain turns text with a byte order mark (UTF-8, or the UTF-16 of PowerShell's redirection)
// into UTF-8 without one, and CRLF into LF. Other bytes stay as they are.
func Plain(content []byte) []byte {
	if decoded, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), content); err == nil {
		content = decoded
	}
	return bytes.ReplaceAll(content, []byte("\r\n"), []byte("\n"))
}
