package binlogarchive

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/mysql/gtidset"
)

// binlogName is the base name of a guarded server's binlog files.
const binlogName = "binlog"

// binlogFile is one of the server's binlog files, or the archiver's hard link to one that the server has purged.
type binlogFile struct {
	number int64
	path   string
	info   fs.FileInfo
	// purged is true if only the hard link is left, and linked is true if there is such a link.
	purged, linked bool
}

func fileNumber(name string) int64 {
	number, _ := strconv.ParseInt(strings.TrimPrefix(filepath.Ext(name), "."), 10, 64) // Zero matches no file.
	return number
}

func (f binlogFile) linkPath() string {
	return filepath.Join(filepath.Dir(f.path), mysqlfamily.RetainedBinlogs+filepath.Ext(f.path))
}

func listSeries(data, name string) (map[int64]binlogFile, error) {
	paths, err := mysqlfamily.SeriesIn(data, name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	files := map[int64]binlogFile{}
	for _, path := range paths {
		info, err := os.Lstat(path)
		if err == nil {
			files[fileNumber(path)] = binlogFile{number: fileNumber(path), path: path, info: info}
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return files, nil
}

// listBinlogs returns the files of the present binlog, oldest first. obsolete are the links from before a reset of the binlog.
func listBinlogs(data string) (files, obsolete []binlogFile, _ error) {
	links, linksErr := listSeries(data, mysqlfamily.RetainedBinlogs)
	byNumber, err := listSeries(data, binlogName)
	if err := errors.Join(linksErr, err); err != nil {
		return nil, nil, err
	}
	newest := slices.Max(slices.AppendSeq([]int64{0}, maps.Keys(byNumber)))
	for number, link := range links {
		if file, found := byNumber[number]; number > newest || found && !os.SameFile(file.info, link.info) {
			obsolete, links = slices.Collect(maps.Values(links)), nil
			break
		}
	}
	for number, link := range links {
		_, found := byNumber[number]
		link.purged, link.linked = !found, true
		byNumber[number] = link
	}
	for _, number := range slices.Sorted(maps.Keys(byNumber)) {
		files = append(files, byNumber[number])
	}
	return files, obsolete, nil
}

// openBinlog is a binlog file whose beginning has been read.
type openBinlog struct {
	*os.File
	format   Format
	preamble []byte
	// previous holds the transactions of the earlier files, and first is the offset after that list.
	previous gtidset.Set
	first    int64
}

// open returns errDamaged for a file without a beginning, which holds no transaction.
func (f binlogFile) open(format Format) (*openBinlog, error) {
	file, err := nofollow.Open(f.path)
	if err != nil {
		return nil, err
	}
	b, s := &openBinlog{File: file, format: format}, newScanner(format, file, 0)
	if b.preamble, err = s.preamble(); err == nil {
		b.previous, err = s.previous()
	}
	if info, statErr := file.Stat(); err == nil && (statErr != nil || !os.SameFile(info, f.info)) {
		err = errors.New("the file was replaced")
	}
	if b.first = s.offset; err != nil {
		return nil, errors.Join(fmt.Errorf("cannot read %s: %w", f.path, err), file.Close())
	}
	return b, nil
}

// wholeFile is the end of a scan that has no limit.
const wholeFile = math.MaxInt64

func (b *openBinlog) scan(from, to int64) *scanner {
	from = max(from, b.first)
	return newScanner(b.format, io.NewSectionReader(b, from, max(0, to-from)), from)
}

// firstNeeded returns the index of the newest file before which the archive lacks no transaction, or -1 if the replica has no such file.
func firstNeeded(format Format, files []binlogFile, archived gtidset.Set) (int, error) {
	for i, file := range slices.Backward(files) {
		b, err := file.open(format)
		if errors.Is(err, errDamaged) {
			continue
		} else if err != nil {
			return 0, err
		}
		if _ = b.Close(); archived.Contains(b.previous) {
			return i, nil
		}
	}
	return -1, nil
}
