// Command release writes the parts of a release that build.sh has no tool for.
package main

import (
	"flag"
	"fmt"
	"log"
	"os"

	"golang.org/x/mod/module"
	"golang.org/x/mod/zip"

	"tripod.dev/tripod/deploy/agent"
)

const usage = `usage: release -version VERSION COMMAND
  images OUT DIR...     write OCI archives of the binaries, from one directory for each architecture
  sbom PROGRAM...       print a CycloneDX list of the modules in the programs
  base                  print the objects of the agent's kustomize base
  module SOURCE         print the Go module's zip`

func main() {
	version := flag.String("version", "dev", "version without a v")
	registry := flag.String("registry", agent.DefaultRegistry, "registry and path prefix of the image names")
	compression := flag.Int("compression", 6, "gzip compression level of the images")
	flag.Parse()
	var err error
	switch command, args := flag.Arg(0), flag.Args(); {
	case command == "images" && len(args) > 2:
		err = images{version: *version, registry: *registry, compression: *compression, folders: args[2:]}.write(args[1])
	case command == "sbom" && len(args) > 1:
		err = writeSBOM(os.Stdout, *version, args[1:])
	case command == "base":
		var objects []byte
		if objects, err = agent.RenderChart(*version, nil); err == nil {
			_, err = os.Stdout.Write(objects)
		}
	case command == "module" && len(args) == 2:
		err = zip.CreateFromDir(os.Stdout, module.Version{Path: "tripod.dev/tripod", Version: "v" + *version}, args[1])
	default:
		fmt.Fprintln(os.Stderr, usage)
		os.Exit(2)
	}
	if err != nil {
		log.Fatal(err)
	}
}
