package cryptfile

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"

	"k8s.io/apiserver/pkg/storage/value/encrypt/identity"
)

func TestFramesAreReadOnlyAsAndWhereTheyWereWritten(t *testing.T) {
	key, err := NewKey(t.Context(), identity.NewEncryptCheckTransformer())
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	writer := NewWriter(&file, key)
	for _, text := range []string{"one", "two", "six"} {
		if _, err := writer.Append([]byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	frames := slices.Collect(slices.Chunk(file.Bytes(), file.Len()/3))
	for name, c := range map[string]struct {
		file []byte
		read string
		end  error
	}{
		"whole":             {file.Bytes(), "onetwosix", io.EOF},
		"cut in a frame":    {file.Bytes()[:file.Len()-1], "onetwo", io.EOF},
		"a frame taken out": {slices.Concat(frames[0], frames[2]), "one", ErrDamaged},
		"a frame repeated":  {slices.Concat(frames[0], frames[0]), "one", ErrDamaged},
		"a length of 4 GiB": {slices.Concat(frames[0], []byte{255, 255, 255, 255}), "one", ErrDamaged},
	} {
		reader, read := NewReader(bytes.NewReader(c.file), 0, key), ""
		frame, err := reader.Next()
		for ; err == nil; frame, err = reader.Next() {
			read += string(frame)
		}
		if read != c.read || !errors.Is(err, c.end) {
			t.Errorf("%s: read %q, then %v", name, read, err)
		}
	}
}

func TestADiskKeepsItsReserve(t *testing.T) {
	if Room(t.TempDir(), 1<<60) == nil {
		t.Error("a disk has room for an exabyte")
	}
}
