package terminal

import (
	"bytes"
	"crypto/aes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"testing"
	"testing/iotest"

	"k8s.io/apiserver/pkg/storage/value"
	aestransformer "k8s.io/apiserver/pkg/storage/value/encrypt/aes"
	"pgregory.net/rapid"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ring is the hub's transformer with keys of these names; the first encrypts.
func ring(names ...string) value.Transformer {
	var keys []value.PrefixTransformer
	for _, name := range names {
		block, _ := aes.NewCipher(fmt.Appendf(nil, "%32s", name))
		gcm, _ := aestransformer.NewGCMTransformer(block)
		keys = append(keys, value.PrefixTransformer{Prefix: []byte(name + ":"), Transformer: gcm})
	}
	return value.NewPrefixTransformers(nil, keys...)
}

// TestARecordingHasEveryByteHoweverItIsCut cuts messages into fragments, and the connection into single bytes.
func TestARecordingHasEveryByteHoweverItIsCut(t *testing.T) {
	shelf := &recordings{folder: t.TempDir(), keys: ring("first"), budget: 1 << 30}
	rapid.Check(t, func(t *rapid.T) {
		var sent, want []byte
		for _, text := range rapid.SliceOf(rapid.SliceOfN(rapid.SampledFrom([]byte("a余\xff")), 0, 100)).Draw(t, "messages") {
			message := append([]byte{byte(channelOutput)}, text...)
			cut := rapid.IntRange(0, len(message)).Draw(t, "cut")
			sent = append(append(sent, wsBinary, byte(cut)), message[:cut]...)
			sent = append(sent, wsFinal|wsControl|1, 1, 'p') // a ping
			sent = append(append(sent, wsFinal, 126, 0, byte(len(message)-cut)), message[cut:]...)
			want = append(want, text...)
		}
		object := newObject(v1alpha1.TerminalSessionSpec{})
		recording, err := shelf.create(t.Context(), object)
		if err != nil {
			t.Fatal(err)
		}
		cluster := struct {
			io.Reader
			io.WriteCloser
		}{Reader: iotest.OneByteReader(bytes.NewReader(sent))}
		shown, _ := io.ReadAll(&tap{cluster: cluster, protocol: &webSocket{}, session: &session{recording: recording}})
		recording.close("")
		if got := exactOutput(t, shelf, object.Name); !bytes.Equal(shown, sent) || !bytes.Equal(got, want) {
			t.Fatalf("%d of %d bytes are shown; recorded %q, want %q", len(shown), len(sent), got, want)
		}
	})
}

func exactOutput(t *rapid.T, shelf *recordings, name string) (output []byte) {
	lines, file, err := shelf.open(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	before := 0
	for line, err := lines.Next(); err == nil; line, err = lines.Next() {
		var code, text string
		switch _ = json.Unmarshal(line, &[]any{new(float64), &code, &text}); code {
		case codeOutput:
			before, output = len(output), append(output, text...)
		case codeBytes:
			exact, _ := base64.StdEncoding.DecodeString(text)
			output = append(output[:before], exact...)
		}
	}
	return output
}

func TestRecordingsOutliveARotationOfTheHubsKeys(t *testing.T) {
	shelf := &recordings{folder: t.TempDir(), keys: ring("first"), budget: 1 << 30}
	object := newObject(v1alpha1.TerminalSessionSpec{})
	recording, err := shelf.create(t.Context(), object)
	if err != nil {
		t.Fatal(err)
	}
	shelf.keys = ring("second", "first")
	if err := (&Terminals{recordings: shelf, config: Config{Logger: slog.Default()}}).Rewrap(t.Context()); err != nil {
		t.Fatal(err)
	}
	recording.close("")
	if shelf.keys = ring("second"); shelf.measure(t.Context(), object.Name) == nil || *shelf.measure(t.Context(), object.Name) != recording.state() {
		t.Error("the recording is lost with the old key")
	}
	if shelf.keys = ring("first"); shelf.measure(t.Context(), object.Name) != nil {
		t.Error("the old key still opens the recording")
	}
}
