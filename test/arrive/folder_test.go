package arrive

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"
	"k8s.io/cli-runtime/pkg/resource"
)

// filesOf are the manifests in a folder and below it.
func filesOf(t *testing.T, folder string) (files []string) {
	folder, err := filepath.EvalSymlinks(folder)
	if err == nil {
		err = filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() && slices.Contains(resource.FileExtensions, strings.ToLower(filepath.Ext(path))) {
				files = append(files, path)
			}
			return err
		})
	}
	if err == nil && len(files) == 0 {
		err = fmt.Errorf("%s has no manifest", folder)
	}
	if err != nil {
		t.Fatalf("%v: name a folder with .yaml, .yml or .json files, as in `make test-manifests FOLDER=test/arrive/testdata/manifests`", err)
	}
	return files
}

// objectsOf reads a file with kubectl's reader.
func objectsOf(path string) (objects []*object, err error) {
	infos, err := resource.NewLocalBuilder().Unstructured().Path(false, path).Flatten().Do().Infos()
	for _, info := range infos {
		objects = append(objects, info.Object.(*object))
	}
	return objects, err
}

// verdict is the result for one object.
type verdict string

const (
	equal   verdict = "equal"
	differs verdict = "differs"
	// intended is a difference that has a known reason.
	intended verdict = "differs on purpose"
	// notCounted is an object that a cluster does not take, or that cannot be tried here.
	notCounted verdict = "not counted"
)

// tally collects verdicts. It is safe for concurrent use.
type tally struct {
	mu    sync.Mutex
	kinds map[string]map[verdict]int
	notes []string
}

func newTally() *tally { return &tally{kinds: map[string]map[verdict]int{}} }

func (y *tally) add(kind string, v verdict, note string) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if y.kinds[kind] == nil {
		y.kinds[kind] = map[verdict]int{}
	}
	y.kinds[kind][v]++
	if v != equal {
		y.notes = append(y.notes, fmt.Sprintf("%s: %s\n", v, strings.Join(strings.Fields(note), " ")))
	}
}

// report has a JSON line for each kind, each difference, and the sum.
func (y *tally) report(t *testing.T) string {
	var text strings.Builder
	var same, all int
	for _, kind := range slices.Sorted(maps.Keys(y.kinds)) {
		n := y.kinds[kind]
		name, _ := json.Marshal(kind)
		fmt.Fprintf(&text, `{"kind":%s,"equal":%d,"different":%d,"onPurpose":%d,"notCounted":%d}`+"\n", name, n[equal], n[differs], n[intended], n[notCounted])
		same, all = same+n[equal], all+n[equal]+n[differs]+n[intended]
		if n[differs] > 0 {
			t.Fail()
		}
	}
	if all == 0 {
		t.Error("no object was compared")
	}
	slices.Sort(y.notes)
	return fmt.Sprintf("%s%s%d of %d equal\n", &text, strings.Join(y.notes, ""), same, all)
}

// tryFiles plays each file's sequence in a namespace of its own.
func (f *fleet) tryFiles(t *testing.T, files []string, results *tally) {
	var group errgroup.Group
	group.SetLimit(16)
	var alone []*sequence
	var done atomic.Int32
	play := func(s *sequence) {
		t.Run(filepath.Base(s.path), s.play)
		if n := done.Add(1); n%20 == 0 {
			fmt.Fprintf(os.Stderr, "%d of %d files are tried\n", n, len(files))
		}
	}
	for _, path := range files {
		objects, err := objectsOf(path)
		s := &sequence{fleet: f, path: path, objects: objects, results: results}
		switch {
		case err != nil:
			results.add("unreadable", notCounted, err.Error())
		case slices.ContainsFunc(objects, f.south.hasOnlyOne):
			alone = append(alone, s)
		default:
			group.Go(func() error {
				play(s)
				return nil
			})
		}
	}
	must(t, group.Wait())
	for _, s := range alone {
		play(s)
	}
}

func (f *fleet) ownManifestsArrive(t *testing.T) {
	results := newTally()
	f.tryFiles(t, filesOf(t, "testdata/manifests"), results)
	report := results.report(t)
	if len(results.notes) > 0 {
		t.Error(report)
	}
}

// hasOnlyOne is true for an object whose name, port or address another file may want, too.
func (s *server) hasOnlyOne(o *object) bool {
	for path, value := range leavesOf(o) {
		if byChance.MatchString(path) && value != "None" || path == ".roleRef.kind" && value == "ClusterRole" {
			return true
		}
	}
	namespaced, err := s.IsObjectNamespaced(o)
	return err == nil && !namespaced
}
