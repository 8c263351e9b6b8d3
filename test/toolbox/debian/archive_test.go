package debian

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/clearsign"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
)

func sum(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

// deb returns a package in the format of deb(5). Each regular file contains its own name.
func deb(entries ...tar.Header) []byte {
	var data bytes.Buffer
	compressed := gzip.NewWriter(&data)
	files := tar.NewWriter(compressed)
	for _, header := range entries {
		if header.Typeflag == tar.TypeReg {
			header.Size = int64(len(header.Name))
		}
		files.WriteHeader(&header)
		files.Write([]byte(header.Name)[:header.Size])
	}
	files.Close()
	compressed.Close()
	member := func(name string, size int) string { return fmt.Sprintf("%-48s%-10d`\n", name, size) }
	return []byte("!<arch>\n" + member("debian-binary", 3) + "2.0\n" + member("data.tar.gz", data.Len()) + data.String())
}

func regular(name string) tar.Header {
	return tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o4755}
}

func serve(t *testing.T, files fstest.MapFS) (*Archive, *[]string) {
	server := httptest.NewServer(http.FileServerFS(files))
	t.Cleanup(server.Close)
	var reports []string
	return Open(server.URL, t.TempDir(), func(line string) { reports = append(reports, line) }), &reports
}

func pinOf(content []byte) []Package {
	return []Package{{Release: "bookworm", Architecture: "amd64", Name: "hello", Path: "pool/hello_1+b1.deb", SHA256: sum(content)}}
}

func TestAPackageIsUnpackedIntoAMergedUsr(t *testing.T) {
	content := deb(tar.Header{Typeflag: tar.TypeDir, Name: "./bin/", Mode: 0o755}, regular("./bin/hello"), regular("./usr/share/doc/hello"),
		regular("./usr/share/doc/libhello/copyright"), tar.Header{Typeflag: tar.TypeLink, Name: "./bin/hi", Linkname: "./bin/hello"})
	files := fstest.MapFS{"pool/hello_1+b1.deb": {Data: content}}
	archive, _ := serve(t, files)
	root := t.TempDir()
	for _, attempt := range []string{"from the mirror", "from the cache"} {
		if err := archive.Unpack(t.Context(), root, pinOf(content)); err != nil {
			t.Fatalf("%s: %v", attempt, err)
		}
		clear(files)
	}
	if info, err := os.Stat(filepath.Join(root, "usr/bin/hi")); err != nil || info.Mode() != 0o755 {
		t.Errorf("usr/bin/hi is %v (%v), want a file without setuid", info, err)
	}
	if _, err := os.Stat(filepath.Join(root, "usr/share/doc/hello")); err == nil {
		t.Error("documentation was unpacked")
	}
	if _, err := os.Stat(filepath.Join(root, "usr/share/doc/libhello/copyright")); err != nil {
		t.Error(err)
	}
}

func TestADamagedFileIsNeverUnpacked(t *testing.T) {
	content := deb(regular("./hello"))
	files := fstest.MapFS{"pool/hello_1+b1.deb": {Data: deb(regular("./other"))}}
	archive, _ := serve(t, files)
	if err := archive.Unpack(t.Context(), t.TempDir(), pinOf(content)); err == nil || !strings.Contains(err.Error(), "has the SHA-256") {
		t.Errorf("a wrong download gave %v", err)
	}
	files["pool/hello_1+b1.deb"].Data = content
	os.WriteFile(filepath.Join(archive.downloads, sum(content)), content[:70], 0o644)
	if err := archive.Unpack(t.Context(), t.TempDir(), pinOf(content)); err != nil {
		t.Errorf("a truncated file in the cache was not replaced: %v", err)
	}
}

func TestAPackageCannotWriteOutsideOfItsDirectory(t *testing.T) {
	outside := t.TempDir()
	for _, content := range [][]byte{
		deb(regular("../escaped")),
		deb(tar.Header{Typeflag: tar.TypeSymlink, Name: "./link", Linkname: outside}, regular("./link/escaped")),
	} {
		archive, _ := serve(t, fstest.MapFS{"pool/hello_1+b1.deb": {Data: content}})
		err := archive.Unpack(t.Context(), filepath.Join(outside, "root"), pinOf(content))
		if _, missing := os.Stat(filepath.Join(outside, "escaped")); err == nil || missing == nil {
			t.Errorf("a file escaped: %v", err)
		}
	}
}

func TestAPinThatIsGoneIsReplacedOnlyFromASignedIndex(t *testing.T) {
	list, err := os.ReadFile("testdata/Packages.xz") // pool/hello_2.deb, with the SHA-256 of testdata/hello_2.deb
	if err != nil {
		t.Fatal(err)
	}
	successor, err := os.ReadFile("testdata/hello_2.deb")
	if err != nil {
		t.Fatal(err)
	}
	signer, err := openpgp.NewEntity("archive", "", "", &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA})
	if err != nil {
		t.Fatal(err)
	}
	var signed, key bytes.Buffer
	signer.Serialize(&key)
	text, _ := clearsign.Encode(&signed, signer.PrivateKey, nil)
	fmt.Fprintf(text, "SHA256:\n %s %d main/binary-amd64/Packages.xz\n", sum(list), len(list))
	text.Close()
	archive, reports := serve(t, fstest.MapFS{
		"dists/bookworm/InRelease": {Data: signed.Bytes()}, "dists/bookworm/main/binary-amd64/Packages.xz": {Data: list}, "pool/hello_2.deb": {Data: successor},
	})
	root := t.TempDir()
	if err := archive.Unpack(t.Context(), root, pinOf(nil)); err == nil || !strings.Contains(err.Error(), "signature of InRelease is invalid") {
		t.Fatalf("an index that Debian has not signed gave %v", err)
	}
	archive.keys = key.Bytes()
	if err := archive.Unpack(t.Context(), root, pinOf(nil)); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(root, "successor")); err != nil || len(*reports) != 1 {
		t.Errorf("the successor is missing (%v), or was not reported: %q", err, *reports)
	}
}

func TestResolveTakesTheFirstAlternativeAndSkipsInstallers(t *testing.T) {
	packages, err := parseIndex(`Package: a
Pre-Depends: b:any (>= 1)
Depends: c (>= 2) | d, virtual, debconf

Package: b
Depends: a

Package: c

Package: d

Package: debconf
`, "bookworm", "amd64").resolve(recipe{packages: "a"})
	var names []string
	for _, p := range packages {
		names = append(names, p.Name)
	}
	if err != nil || !slices.Equal(names, []string{"a", "b", "c"}) {
		t.Errorf("resolved %v (%v)", names, err)
	}
}

func TestEverySetIsPinned(t *testing.T) {
	for _, architecture := range Architectures() {
		for _, set := range slices.Sorted(maps.Keys(recipes)) {
			if !recipes[set].existsFor(architecture) {
				continue
			}
			packages, err := Pinned(architecture, set)
			for name := range strings.FieldsSeq(recipes[set].packages) {
				if !slices.ContainsFunc(packages, func(p Package) bool { return p.Name == name }) {
					t.Errorf("%s of the set %s has no pin for %s (%v); run make pins", name, set, architecture, err)
				}
			}
		}
	}
}
