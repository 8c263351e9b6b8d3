package binlogarchive

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"

	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/mysql/gtidset"
)

const (
	segmentPrefix = "binlog/"
	hourLayout    = "2006010215/"
	// noParent marks the first segment of a chain.
	noParent = "first"
)

// segment is an object with transactions of the binlog. Its name is enough to place it in its chain.
type segment struct {
	name string
	term term
	// through is the time up to which this segment and its ancestors have every commit.
	through time.Time
	// parent is the digest of the previous segment's name, or noParent.
	parent string
	// idle is true for a segment that only advances the time. It is never a parent.
	idle bool
}

var segmentName = regexp.MustCompile(`^` + segmentPrefix + `\d{10}/(\d+)-(\d+)-(\d+)-\d+-[0-9a-f]+-([0-9a-f]+|` + noParent + `)\.(idle|zst)$`)

// named completes a segment whose last transaction completes the set end.
func (s segment) named(end gtidset.Set, now time.Time) segment {
	extension := "zst"
	if s.idle {
		extension = "idle"
	}
	s.name = fmt.Sprintf("%s%s%d-%d-%d-%d-%.8s-%s.%s", segmentPrefix, now.UTC().Format(hourLayout), s.term.incarnation, s.term.epoch, s.through.UnixMicro(),
		end.Count(), digest(end.String()), s.parent, extension)
	return s
}

func digest(text string) string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text))) }

func parseSegment(name string) (segment, bool) {
	fields := segmentName.FindStringSubmatch(name)
	if fields == nil {
		return segment{}, false
	}
	incarnation, incarnationErr := strconv.ParseUint(fields[1], 10, 64)
	epoch, epochErr := strconv.ParseInt(fields[2], 10, 64)
	through, err := strconv.ParseInt(fields[3], 10, 64)
	return segment{name: name, term: term{incarnation, epoch}, through: time.UnixMicro(through).UTC(), parent: fields[4], idle: fields[5] == "idle"},
		errors.Join(incarnationErr, epochErr, err) == nil
}

// compare puts a later primary's segments after all of an earlier one's, whatever their clocks say.
func (s segment) compare(other segment) int {
	return cmp.Or(s.term.compare(other.term), s.through.Compare(other.through), strings.Compare(s.name, other.name))
}

// header is the first line of a segment. The second line has its commits, and a binlog file follows.
type header struct {
	// Parent is the name of the previous segment. The first segment of a chain has none, and Gap says why.
	Parent string `json:"parent,omitempty"`
	Gap    string `json:"gap,omitempty"`
	// From is the time after which the transactions committed.
	From time.Time `json:"from"`
	// Start and End are the sets of GTIDs before and after the segment.
	Start string `json:"start"`
	End   string `json:"end"`

	start, end gtidset.Set
}

// commit describes one transaction of a segment. Times never decrease along a chain.
type commit struct {
	GTID
	Micros int64 `json:"micros"`
}

func (c commit) time() time.Time { return time.UnixMicro(c.Micros).UTC() }

func compressor(out io.Writer) (*zstd.Encoder, error) {
	return zstd.NewWriter(out, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
}

func decompressor(in io.Reader) (*zstd.Decoder, error) {
	return zstd.NewReader(in, zstd.WithDecoderConcurrency(1))
}

func putSegment(ctx context.Context, store bucket.Bucket, name string, h header, commits []commit, binlog io.Reader) error {
	compressed, out := io.Pipe()
	var writing sync.WaitGroup
	writing.Go(func() {
		encoder, err := compressor(out)
		if err == nil {
			lines := json.NewEncoder(encoder)
			if err = errors.Join(lines.Encode(h), lines.Encode(commits)); err == nil {
				_, err = io.Copy(encoder, binlog)
			}
			err = errors.Join(err, encoder.Close())
		}
		out.CloseWithError(err)
	})
	defer writing.Wait()
	defer compressed.Close()
	return store.Put(ctx, name, compressed)
}

// errUnreadable means that a listed object has been deleted or overwritten.
var errUnreadable = errors.New("the object is not usable")

// readSegment passes the header and the rest of the segment to read.
func readSegment(ctx context.Context, format Format, store bucket.Bucket, name string, read func(header, *bufio.Reader) error) error {
	object, err := store.Get(ctx, name)
	if err != nil {
		return markUnreadable(err)
	}
	defer object.Close()
	decoder, err := decompressor(object)
	if err != nil {
		return err
	}
	defer decoder.Close()
	var h header
	content := bufio.NewReader(decoder)
	if err = readLine(content, &h); err == nil {
		var startErr error
		h.start, startErr = format.ParseSet(h.Start)
		h.end, err = format.ParseSet(h.End)
		err = errors.Join(startErr, err)
	}
	if err == nil {
		err = read(h, content)
	}
	if err != nil {
		return fmt.Errorf("cannot read %s in the store %s: %w", name, store.Store.Name, err)
	}
	return nil
}

func readLine(in *bufio.Reader, into any) error {
	line, err := in.ReadBytes('\n')
	if err != nil {
		return err
	}
	return json.Unmarshal(line, into)
}
