package goapi

import (
	"fmt"
	"go/types"
	"strings"

	"tripod.dev/tripod/test/released"
)

// moves compares the declarations that use a type which has moved to another package and left an alias.
// Programs still compile after such a move, but apidiff reports each use of the type as a change,
// and does not compare the type's members.
type moves struct {
	was, now map[string]*types.Package
	// imported are the packages that today's packages import, also those of other modules.
	imported map[string]*types.Package
}

func newMoves(was, now []*types.Package) moves {
	m := moves{was: map[string]*types.Package{}, now: map[string]*types.Package{}, imported: map[string]*types.Package{}}
	for _, p := range was {
		m.was[p.Path()] = p
	}
	for _, p := range now {
		m.now[p.Path()] = p
		for _, dependency := range p.Imports() {
			m.imported[dependency.Path()] = dependency
		}
	}
	return m
}

// explains reports whether a change from apidiff consists only of moved types.
func (m moves) explains(b released.Break) bool {
	if !strings.HasPrefix(b.Problem, "changed from ") {
		return false
	}
	old, current := lookup(m.was, b.Name), lookup(m.now, b.Name)
	return old != nil && current != nil && fmt.Sprintf("%T", old) == fmt.Sprintf("%T", current) && m.same(old.Type(), current.Type())
}

// lookup resolves a name such as "hub/store.Open", "hub.Config.Name" or "hub.(*Member).Run".
func lookup(api map[string]*types.Package, name string) types.Object {
	parts := strings.Split(strings.NewReplacer("(*", "", ")", "").Replace(name), ".")
	p := api[module+"/"+parts[0]]
	if p == nil || len(parts) < 2 {
		return nil
	}
	object := p.Scope().Lookup(parts[1])
	if object != nil && len(parts) > 2 {
		object, _, _ = types.LookupFieldOrMethod(object.Type(), true, p, parts[2])
	}
	return object
}

// breaks lists the incompatible changes inside moved types, and in the values of their constants.
func (m moves) breaks() (broken []released.Break) {
	for path, p := range m.was {
		for _, name := range p.Scope().Names() {
			qualified := strings.TrimPrefix(path, module+"/") + "." + name
			old, current := p.Scope().Lookup(name), lookup(m.now, qualified)
			if current == nil || !old.Exported() || !moved(old.Type(), current.Type()) {
				continue
			}
			switch old := old.(type) {
			case *types.TypeName:
				broken = append(broken, m.compareTypes(qualified, old.Type(), current.Type())...)
			case *types.Const:
				if c, ok := current.(*types.Const); ok && c.Val().ExactString() != old.Val().ExactString() {
					broken = append(broken, released.Break{Name: qualified, Problem: "value changed"})
				}
			}
		}
	}
	return broken
}

func moved(old, current types.Type) bool {
	a, _ := types.Unalias(old).(*types.Named)
	b, _ := types.Unalias(current).(*types.Named)
	return a != nil && b != nil && a.Obj().Pkg() != nil && b.Obj().Pkg() != nil && a.Obj().Pkg().Path() != b.Obj().Pkg().Path()
}

// internalName returns PACKAGE.TYPE for a type of an internal package, and is otherwise empty.
// No program can write the path of such a package, so its directory may move.
func internalName(t *types.Named) string {
	if p := t.Obj().Pkg(); p != nil && strings.HasPrefix(p.Path(), module) && strings.Contains(p.Path(), "/internal/") {
		return p.Name() + "." + t.Obj().Name()
	}
	return ""
}

func (m moves) compareTypes(name string, old, current types.Type) (broken []released.Break) {
	report := func(member, problem string) {
		broken = append(broken, released.Break{Name: name + member, Problem: problem})
	}
	was, now := members(old), members(current)
	for member, t := range was {
		if now[member] == nil {
			report("."+member, "removed")
		} else if !m.same(t, now[member]) {
			report("."+member, fmt.Sprintf("has type %s instead of %s", now[member], t))
		}
	}
	switch old.Underlying().(type) {
	case *types.Struct:
		if types.Comparable(old) && !types.Comparable(current) {
			report("", "is no longer comparable")
		}
	case *types.Interface:
		for member := range now {
			if was[member] == nil {
				report("."+member, "added")
			}
		}
	default:
		if !m.same(old.Underlying(), current.Underlying()) {
			report("", "has another underlying type")
		}
	}
	return broken
}

// members returns the types of the exported fields and methods, by name.
func members(t types.Type) map[string]types.Type {
	found := map[string]types.Type{}
	if s, ok := t.Underlying().(*types.Struct); ok {
		for field := range s.Fields() {
			if field.Exported() {
				found[field.Name()] = field.Type()
			}
		}
	}
	if !types.IsInterface(t) {
		t = types.NewPointer(t)
	}
	for method := range types.NewMethodSet(t).Methods() {
		if method.Obj().Exported() {
			found[method.Obj().Name()] = method.Type()
		}
	}
	return found
}

// same reports whether a released type is written the same way today, if aliases are followed.
func (m moves) same(old, current types.Type) bool {
	current = types.Unalias(current)
	switch old := types.Unalias(old).(type) {
	case *types.Named:
		if c, ok := current.(*types.Named); ok && c.TypeParams().Len() != old.TypeParams().Len() {
			return false
		}
		if c, ok := current.(*types.Named); ok && old.TypeArgs() == nil && internalName(old) != "" && internalName(old) == internalName(c) {
			return true
		}
		if p := old.Obj().Pkg(); p != nil && m.now[p.Path()] != nil && old.TypeArgs() == nil {
			today := m.now[p.Path()].Scope().Lookup(old.Obj().Name())
			// No program can write the name of an unexported type.
			return !old.Obj().Exported() || today != nil && types.Unalias(today.Type()).String() == current.String()
		}
		if p := old.Obj().Pkg(); p != nil && m.imported[p.Path()] != nil && old.TypeArgs() == nil {
			if today := m.imported[p.Path()].Scope().Lookup(old.Obj().Name()); today != nil {
				return types.Identical(today.Type(), current)
			}
		}
	case *types.Pointer:
		c, ok := current.(*types.Pointer)
		return ok && m.same(old.Elem(), c.Elem())
	case *types.Slice:
		c, ok := current.(*types.Slice)
		return ok && m.same(old.Elem(), c.Elem())
	case *types.Map:
		c, ok := current.(*types.Map)
		return ok && m.same(old.Key(), c.Key()) && m.same(old.Elem(), c.Elem())
	case *types.Signature:
		c, ok := current.(*types.Signature)
		return ok && old.Variadic() == c.Variadic() && m.same(old.Params(), c.Params()) && m.same(old.Results(), c.Results())
	case *types.Tuple:
		c := current.(*types.Tuple)
		equal := old.Len() == c.Len()
		for i := 0; equal && i < old.Len(); i++ {
			equal = m.same(old.At(i).Type(), c.At(i).Type())
		}
		return equal
	}
	return types.Unalias(old).String() == current.String()
}
