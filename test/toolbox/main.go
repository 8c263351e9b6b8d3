// Command toolbox provides the programs that the lab and the tests need, from pinned Debian
// packages and without changing the host. The Makefile calls it.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"tripod.dev/tripod/test/toolbox/debian"
	"tripod.dev/tripod/test/toolbox/rootfs"
)

const usage = `usage: toolbox COMMAND

  prepare SET,...                      unpack the sets into the toolbox, and download the demo's images
  run SET,... PROGRAM [ARGUMENT...]    run a program with the toolbox as /usr and /etc; needs root
  unpack SET ARCHITECTURE DIRECTORY    unpack one set into a directory
  mirror                               print the Debian mirror that is used
  pin DIRECTORY                        write the pins of the mirror's current packages
  clean                                delete the toolbox and the downloads`

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := dispatch(ctx, os.Args[1:])
	stop()
	if code, ok := errors.AsType[exitCode](err); ok {
		os.Exit(int(code))
	}
	if err != nil {
		report("toolbox: " + err.Error())
		os.Exit(1)
	}
}

func report(line string) { fmt.Fprintln(os.Stderr, line) }

func dispatch(ctx context.Context, arguments []string) error {
	cache, err := rootfs.FindCache()
	if err != nil {
		return err
	}
	switch n := len(arguments); {
	case n == 2 && arguments[0] == "prepare":
		return prepare(ctx, cache, parseSets(arguments[1]))
	case n >= 3 && arguments[0] == "run":
		return run(ctx, cache, parseSets(arguments[1]), arguments[2:])
	case n >= 3 && arguments[0] == enterCommand:
		return enter(rootfs.Root(arguments[1]), arguments[2:])
	case n == 4 && arguments[0] == "unpack":
		packages, err := debian.Pinned(arguments[2], debian.Set(arguments[1]))
		if err != nil {
			return err
		}
		return cache.Archive(ctx, report).Unpack(ctx, arguments[3], packages)
	case n == 2 && arguments[0] == "pin":
		return pin(ctx, cache.Archive(ctx, report), arguments[1])
	case n == 1 && arguments[0] == "mirror":
		_, err := fmt.Println(debian.Mirror(ctx))
		return err
	case n == 1 && arguments[0] == "clean":
		return cache.Clean()
	}
	return errors.New(usage)
}

func parseSets(list string) (sets []debian.Set) {
	for name := range strings.SplitSeq(list, ",") {
		sets = append(sets, debian.Set(name))
	}
	return sets
}

func prepare(ctx context.Context, cache rootfs.Cache, sets []debian.Set) error {
	if _, err := cache.Ensure(ctx, report, sets...); err != nil {
		return err
	}
	packages, err := debian.Pinned(runtime.GOARCH, debian.PostgreSQLImage, debian.OfficialLayer)
	if err != nil {
		return err
	}
	return cache.Archive(ctx, report).Download(ctx, packages)
}

func pin(ctx context.Context, archive *debian.Archive, directory string) error {
	for _, architecture := range debian.Architectures() {
		var pins bytes.Buffer
		if err := archive.WritePins(ctx, architecture, &pins); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(directory, architecture+".tsv"), pins.Bytes(), 0o644); err != nil {
			return err
		}
	}
	return nil
}
