// Command progress compiles the dependencies of Go packages into the build cache, and prints how far
// it is and how long the rest will take. A later go build then has little to do but link.
package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	reportInterval = 15 * time.Second
	// packageOverhead is the cost of starting the compiler and reading the imports, in bytes of source.
	packageOverhead = 60_000
	// With up to fewCores cores, every core always has a package to compile, and a compiler's own threads only add overhead.
	fewCores = 4
)

func main() {
	costs, err := uncompiled(os.Args[1:])
	if err == nil && len(costs) > 0 {
		err = compile(costs)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "progress:", err)
		os.Exit(1)
	}
}

// uncompiled returns the cost of each library that the build cache lacks.
func uncompiled(patterns []string) (map[string]int64, error) {
	list := exec.Command("go", append([]string{"list", "-deps", "-json=ImportPath,Name,Dir,GoFiles,Stale,StaleReason"}, patterns...)...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("list the packages: %w", err)
	}
	costs := map[string]int64{}
	for decoder := json.NewDecoder(bytes.NewReader(out)); ; {
		var p struct {
			ImportPath, Name, Dir, StaleReason string
			GoFiles                            []string
			Stale                              bool
		}
		if err := decoder.Decode(&p); errors.Is(err, io.EOF) {
			return costs, nil
		} else if err != nil {
			return nil, err
		}
		if !p.Stale || p.Name == "main" || p.StaleReason == "not installed but available in build cache" {
			continue
		}
		costs[p.ImportPath] = packageOverhead
		for _, name := range p.GoFiles {
			if file, err := os.Stat(filepath.Join(p.Dir, name)); err == nil {
				costs[p.ImportPath] += file.Size()
			}
		}
	}
}

func compile(costs map[string]int64) error {
	var done, total int64
	cores := runtime.GOMAXPROCS(0)
	for _, cost := range costs {
		total += cost
	}
	work, err := os.MkdirTemp(os.Getenv("GOTMPDIR"), "tripod-build-")
	if err != nil {
		return err
	}
	defer removeInBackground(work)
	// The go command also receives an interrupt from the terminal. This process outlives it to remove the directory.
	signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	build := exec.Command("go", append([]string{"build", "-v", "-work", "-p", strconv.Itoa(cores)}, slices.Sorted(maps.Keys(costs))...)...)
	build.Env = slices.Concat(compilerEnvironment(cores), os.Environ(), []string{"GOTMPDIR=" + work})
	output, err := build.StderrPipe()
	if err := errors.Join(err, build.Start()); err != nil {
		return err
	}
	fmt.Printf("compiling %d packages\n", len(costs))
	start, reported := time.Now(), time.Now()
	for lines := bufio.NewScanner(output); lines.Scan(); {
		cost, isPackage := costs[lines.Text()]
		if done += cost; !isPackage && !strings.HasPrefix(lines.Text(), "WORK=") {
			fmt.Fprintln(os.Stderr, lines.Text())
		} else if isPackage && time.Since(reported) >= reportInterval {
			reported = time.Now()
			fmt.Println(describe(float64(done)/float64(total), time.Since(start)))
		}
	}
	return build.Wait()
}

// compilerEnvironment trades memory for speed. It does not change the compiler's output, so other builds share the cache.
func compilerEnvironment(cores int) []string {
	environment := []string{"GOGC=off", "GOMEMLIMIT=1536MiB"}
	if cores <= fewCores {
		environment = append(environment, "GOMAXPROCS=1")
	}
	return environment
}

// removeInBackground lets the linkers start at once. Removing a build's gigabytes of temporary files takes up to ten seconds.
func removeInBackground(directory string) {
	if err := exec.Command("rm", "-rf", directory).Start(); err != nil {
		fmt.Fprintf(os.Stderr, "progress: remove %s: %v\n", directory, err)
	}
}

func describe(fraction float64, elapsed time.Duration) string {
	left := time.Duration(float64(elapsed) * (1 - fraction) / fraction)
	return fmt.Sprintf("compiling: %2.0f %% after %s, about %s left", 100*fraction, elapsed.Round(time.Second), left.Round(10*time.Second))
}
