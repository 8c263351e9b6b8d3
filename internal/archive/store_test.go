package archive

import (
	"maps"
	"strings"
	"testing"
)

func TestParseStore(t *testing.T) {
	valid := map[string][]byte{KeyEndpoint: []byte("\ufeffHTTPS://s3.example:9000/\r\n"), KeyBucket: []byte("archive\n"), KeyPrefix: []byte("/fleet/"),
		KeyAccessKeyID: []byte("id"), KeySecretAccessKey: []byte("hidden")}
	want := Store{Name: "north", Endpoint: "https://s3.example:9000", Bucket: "archive", Prefix: "fleet", Region: "us-east-1", AccessKeyID: "id", SecretAccessKey: "hidden"}
	if got, err := ParseStore("north", valid); got != want || err != nil {
		t.Errorf("got %+v, %v", got, err)
	}
	for _, bad := range [][2]string{
		{KeyBucket, " "}, {KeyEndpoint, "s3.example"}, {KeyEndpoint, "https://s3.example/archive"}, {KeyEndpoint, "https://id:hidden@s3.example"},
		{KeySecretAccessKey, "hidden\nrepo1-host=x"}, {KeyCA, "none"}, {KeyPrefix, "a/../b"},
	} {
		data := maps.Clone(valid)
		data[bad[0]] = []byte(bad[1])
		if _, err := ParseStore("north", data); err == nil || !strings.Contains(err.Error(), bad[0]) || strings.Contains(err.Error(), want.SecretAccessKey) {
			t.Errorf("%s = %q: the error must name the key and no secret, got %v", bad[0], bad[1], err)
		}
	}
}

func TestParseKey(t *testing.T) {
	key, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := ParseKey([]byte("\ufeff# created: 2026-01-01\r\n" + key + "\r\n")); got != key || err != nil {
		t.Errorf("a key file from Windows: %v", err)
	}
	for _, bad := range []Key{"", key[:len(key)-1], key + "\n" + key} {
		if _, err := ParseKey([]byte(bad)); err == nil || strings.Contains(err.Error(), string(key[16:40])) {
			t.Errorf("a key of %d bytes: the error must not quote it, got %v", len(bad), err)
		}
	}
}
