package terminal

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"os"
	"sync"
	"time"
	"unicode/utf8"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/cryptfile"
)

// Codes of asciicast v2. codeBytes is ours, and players pass over it: it follows output or input that is
// not UTF-8, with the exact bytes in base64.
const (
	codeOutput = "o"
	codeInput  = "i"
	codeResize = "r"
	codeMarker = "m"
	codeBytes  = "b"
)

// recording is the asciicast of one session, a line in each frame of its file. Its lock is held
// across a write, because the order of the lines is the recording.
type recording struct {
	shelf *recordings
	began time.Time

	mu     sync.Mutex
	file   *os.File
	writer *cryptfile.Writer
	hash   hash.Hash
	// bytes counts the text, size the file, and synced the text that is durable.
	bytes, size, synced int64
	// torn holds, by channel, the first bytes of a character whose rest is still to come.
	torn [channelSize][]byte
	// failure ends all writing: a recording has no hole.
	failure error
	closed  bool
}

func stateOf(bytes int64, text hash.Hash) v1alpha1.TerminalRecording {
	return v1alpha1.TerminalRecording{Bytes: bytes, Digest: fmt.Sprintf("sha256:%x", text.Sum(nil))}
}

func newRecording(shelf *recordings, file *os.File, key cryptfile.Key, title string) (*recording, error) {
	r := &recording{shelf: shelf, began: time.Now(), file: file, writer: cryptfile.NewWriter(file, key), hash: sha256.New()}
	r.lineLocked(map[string]any{"version": 2, "width": 80, "height": 24, "timestamp": r.began.Unix(), "title": title})
	return r, r.failure
}

// add records the data of a frame. They are in the kernel when it returns, so a member that is killed
// has shown nothing that is not recorded.
func (r *recording) add(c channel, data []byte) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch c {
	case channelSize:
		var size struct{ Width, Height uint16 }
		if json.Unmarshal(data, &size) == nil {
			r.eventLocked(codeResize, fmt.Sprintf("%dx%d", size.Width, size.Height))
		}
	case channelStatus:
		r.eventLocked(codeMarker, "status: "+string(data))
	default:
		data = append(r.torn[c], data...)
		whole := wholeCharacters(data)
		r.dataLocked(c, data[:whole])
		r.torn[c] = append([]byte(nil), data[whole:]...)
	}
	return r.failure
}

// mark adds a marker, as far as the recording can still be written.
func (r *recording) mark(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.eventLocked(codeMarker, text)
}

// wholeCharacters is the length of data without a character that is cut off at its end.
func wholeCharacters(data []byte) int {
	for start := len(data) - 1; start >= max(0, len(data)-utf8.UTFMax+1); start-- {
		if utf8.RuneStart(data[start]) && !utf8.FullRune(data[start:]) {
			return start
		}
	}
	return len(data)
}

func (r *recording) dataLocked(c channel, data []byte) {
	code := codeOutput
	if c == channelInput {
		code = codeInput
	}
	if len(data) > 0 {
		r.eventLocked(code, string(data))
	}
	if !utf8.Valid(data) {
		r.eventLocked(codeBytes, data)
	}
}

func (r *recording) eventLocked(code string, data any) {
	r.lineLocked([]any{float64(time.Since(r.began).Milliseconds()) / 1000, code, data})
}

func (r *recording) lineLocked(value any) {
	if r.failure != nil {
		return
	}
	line, _ := json.Marshal(value) // numbers, strings and bytes
	line = append(line, '\n')
	if r.failure = r.shelf.grow(r.size, int64(len(line))); r.failure != nil {
		return
	}
	n, err := r.writer.Append(line)
	r.shelf.used.Add(charge(r.size+int64(n)) - charge(r.size))
	if r.size, r.failure = r.size+int64(n), err; err == nil {
		r.bytes += int64(len(line))
		r.hash.Write(line)
	}
}

func (r *recording) state() v1alpha1.TerminalRecording {
	r.mu.Lock()
	defer r.mu.Unlock()
	return stateOf(r.bytes, r.hash)
}

// sync makes the recording durable up to the state that it returns. It must not run beside close.
func (r *recording) sync() (state v1alpha1.TerminalRecording, grown bool, err error) {
	r.mu.Lock()
	state, grown, r.synced = stateOf(r.bytes, r.hash), r.bytes > r.synced, r.bytes
	closed := r.closed
	r.mu.Unlock()
	if grown && !closed {
		err = r.file.Sync()
	}
	return state, grown, err
}

// close ends the recording with the reason, as far as it can still be written.
func (r *recording) close(reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return
	}
	for c, rest := range r.torn {
		r.dataLocked(channel(c), rest)
	}
	r.eventLocked(codeMarker, "end: "+reason)
	_, _ = r.file.Sync(), r.file.Close() // the digest shows what has not reached the disk
	r.closed, r.failure = true, errors.New("the terminal session has already ended")
}
