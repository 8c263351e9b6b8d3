package goapi

import (
	"bytes"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/gcexportdata"

	"tripod.dev/tripod/test/released"
)

// A recording is the export data of one synthetic package, which has an entry for every exported object. One file for each
// real package would repeat Kubernetes' types, and be ten times as large. An entry's name is "KIND PATH PACKAGE OBJECT".
const recordingPath = "recording"

// encode leaves out source positions, which would contain paths of the machine.
func encode(t *testing.T, api []*types.Package) []byte {
	t.Helper()
	recording := types.NewPackage(recordingPath, recordingPath)
	for _, p := range api {
		// This entry records a package that exports nothing.
		recording.Scope().Insert(types.NewVar(token.NoPos, recording, "Package "+p.Path()+" "+p.Name()+" _", types.Typ[types.Bool]))
		for _, name := range slices.DeleteFunc(p.Scope().Names(), func(name string) bool { return !token.IsExported(name) }) {
			object, entry := p.Scope().Lookup(name), strings.Join([]string{p.Path(), p.Name(), name}, " ")
			if _, isType := object.(*types.TypeName); isType {
				// Export data declares each type that it refers to in the type's own package.
				recording.Scope().Insert(types.NewVar(token.NoPos, recording, "Type "+entry, object.Type()))
			} else {
				recording.Scope().Insert(copyValue(object, recording, "Value "+entry))
			}
		}
	}
	var data bytes.Buffer
	if err := gcexportdata.Write(&data, token.NewFileSet(), recording); err != nil {
		t.Fatal(err)
	}
	return released.Pipe(t, data.Bytes(), "xz")
}

func decode(t *testing.T, content []byte) (api []*types.Package) {
	t.Helper()
	imports := map[string]*types.Package{}
	recording, err := gcexportdata.Read(bytes.NewReader(released.Pipe(t, content, "xz", "--decompress")), token.NewFileSet(), imports, recordingPath)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range recording.Scope().Names() {
		fields := strings.Fields(entry)
		kind, path, packageName, name := fields[0], fields[1], fields[2], fields[3]
		if imports[path] == nil {
			imports[path] = types.NewPackage(path, packageName)
		}
		switch p := imports[path]; kind {
		case "Package":
			api = append(api, p)
		case "Value":
			p.Scope().Insert(copyValue(recording.Scope().Lookup(entry), p, name))
		}
	}
	return api
}

// copyValue returns a constant, function or variable under another name and in another package.
func copyValue(object types.Object, to *types.Package, name string) types.Object {
	switch object := object.(type) {
	case *types.Const:
		return types.NewConst(token.NoPos, to, name, object.Type(), object.Val())
	case *types.Func:
		return types.NewFunc(token.NoPos, to, name, object.Signature())
	}
	return types.NewVar(token.NoPos, to, name, object.Type())
}
