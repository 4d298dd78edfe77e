package compat_test

import (
	"cmp"
	"fmt"
	"go/types"
	"reflect"
	"slices"
	"strings"
)

// apiDescriber turns the exported names of packages into facts. The facts depend only on what a program that uses the recorded names can
// observe: not on parameter names, not on the package in which an aliased type is declared, and not on the name of any other type.
type apiDescriber struct {
	facts    facts
	recorded facts                      // nil stands for all names
	names    map[*types.TypeName]string // the public name of each declared type that has one
}

// describeAPI describes packages. A type with several public names goes by the one under which released describes it.
func describeAPI(packages []*types.Package, released facts) facts {
	d := apiDescriber{facts: facts{}, recorded: released, names: map[*types.TypeName]string{}}
	var objects []types.Object
	for _, pkg := range packages {
		for _, name := range pkg.Scope().Names() {
			if obj := pkg.Scope().Lookup(name); obj.Exported() {
				objects = append(objects, obj)
			}
		}
	}
	rank := func(obj types.Object) int {
		if strings.HasPrefix(released[qualified(obj)], "type") {
			return 0
		}
		if _, declared := obj.Type().(*types.Named); declared {
			return 1
		}
		return 2
	}
	slices.SortFunc(objects, func(a, b types.Object) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(qualified(a), qualified(b)))
	})
	for _, obj := range objects {
		if named := namedBy(obj); named != nil && d.names[named.Obj()] == "" {
			d.names[named.Obj()] = qualified(obj)
		}
	}
	for _, obj := range objects {
		d.object(obj)
	}
	return d.facts
}

func qualified(obj types.Object) string {
	if obj.Pkg() == nil {
		return obj.Name()
	}
	return strings.TrimPrefix(obj.Pkg().Path(), module+"/") + "." + obj.Name()
}

// namedBy returns the type of this module that obj declares or is another name for, or nil.
func namedBy(obj types.Object) *types.Named {
	named, ok := types.Unalias(obj.Type()).(*types.Named)
	if _, isType := obj.(*types.TypeName); !isType || !ok || named.Obj().Pkg() == nil || !inModule(named.Obj().Pkg().Path()) {
		return nil
	}
	for i := range named.TypeArgs().Len() {
		if param, ok := named.TypeArgs().At(i).(*types.TypeParam); !ok || param.Index() != i {
			return nil // an instance, such as Job[int]
		}
	}
	return named.Origin()
}

func (d *apiDescriber) object(obj types.Object) {
	name := qualified(obj)
	switch obj := obj.(type) {
	case *types.Const:
		d.facts[name] = "const " + d.typ(obj.Type()) + " = " + obj.Val().ExactString()
	case *types.Var:
		d.facts[name] = "var " + d.typ(obj.Type())
	case *types.Func:
		d.facts[name] = d.typ(obj.Type())
	case *types.TypeName:
		params := ""
		if generic, ok := obj.Type().(interface{ TypeParams() *types.TypeParamList }); ok {
			params = d.typeParams(generic.TypeParams())
		}
		if named := namedBy(obj); named != nil && d.names[named.Obj()] == name {
			d.declaration(name, params, named)
		} else {
			d.facts[name] = "alias" + params + " of " + d.typ(obj.Type())
		}
	}
}

func (d *apiDescriber) declaration(name, params string, named *types.Named) {
	var kind string
	switch u := named.Underlying().(type) {
	case *types.Struct:
		kind = "struct"
		d.fields(name, named)
	case *types.Interface:
		kind = "interface" + d.typeSet(u)
		var methods []string
		sealed := false
		for m := range u.Methods() {
			methods, sealed = append(methods, m.Name()), sealed || !m.Exported()
		}
		if !sealed { // other modules can implement it, so it cannot gain a method
			d.facts[name+" (implementation)"] = "{" + strings.Join(methods, ", ") + "}"
		}
	default:
		kind = d.typ(u)
	}
	d.facts[name] = "type" + params + " " + kind
	d.methods(name, "pointer method", types.NewPointer(named))
	d.methods(name, "method", named)
}

func (d *apiDescriber) methods(owner, kind string, receiver types.Type) {
	for m := range types.NewMethodSet(receiver).Methods() {
		if m.Obj().Exported() {
			d.facts[owner+"."+m.Obj().Name()] = kind + d.signature(m.Type().(*types.Signature))
		}
	}
}

// fields describes every exported field that a selector on named reaches.
func (d *apiDescriber) fields(owner string, named *types.Named) {
	seen := map[*types.Struct]bool{}
	var visit func(types.Type)
	visit = func(t types.Type) {
		if p, ok := t.Underlying().(*types.Pointer); ok {
			t = p.Elem()
		}
		s, ok := t.Underlying().(*types.Struct)
		if !ok || seen[s] {
			return
		}
		seen[s] = true
		for i := range s.NumFields() {
			f := s.Field(i)
			if found, index, _ := types.LookupFieldOrMethod(named, true, nil, f.Name()); f.Exported() && found == f {
				kind := "field "
				if len(index) > 1 {
					kind = "promoted field " // which a composite literal cannot set
				}
				d.facts[owner+"."+f.Name()] = kind + d.field(s, i)
			}
			if f.Embedded() {
				visit(f.Type())
			}
		}
	}
	visit(named)
}

func (d *apiDescriber) field(s *types.Struct, i int) string {
	text := d.typ(s.Field(i).Type())
	if tag, ok := reflect.StructTag(s.Tag(i)).Lookup("json"); ok {
		text += " json:" + tag
	}
	return text
}

func (d *apiDescriber) typ(t types.Type) string {
	switch t := t.(type) {
	case *types.Alias:
		if pkg := t.Obj().Pkg(); pkg != nil && !inModule(pkg.Path()) {
			return qualified(t.Obj()) + d.typeArgs(t.TypeArgs()) // a dependency may move its types too
		}
		return d.typ(t.Rhs())
	case *types.Named:
		return d.typeName(t) + d.typeArgs(t.TypeArgs())
	case *types.TypeParam:
		return fmt.Sprintf("T%d", t.Index())
	case *types.Basic:
		return types.Typ[t.Kind()].Name() // byte is uint8
	case *types.Pointer:
		return "*" + d.typ(t.Elem())
	case *types.Slice:
		return "[]" + d.typ(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), d.typ(t.Elem()))
	case *types.Map:
		return "map[" + d.typ(t.Key()) + "]" + d.typ(t.Elem())
	case *types.Chan:
		return map[types.ChanDir]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()] + d.typ(t.Elem())
	case *types.Signature:
		return "func" + d.typeParams(t.TypeParams()) + d.signature(t)
	case *types.Struct:
		var fields []string
		for i := range t.NumFields() {
			if t.Field(i).Exported() {
				fields = append(fields, t.Field(i).Name()+" "+d.field(t, i))
			}
		}
		return "struct{" + strings.Join(fields, "; ") + "}"
	case *types.Interface:
		if t.Empty() {
			return "any"
		}
		var methods []string
		for m := range t.Methods() {
			methods = append(methods, m.Name()+d.signature(m.Signature()))
		}
		return "interface{" + strings.Join(methods, "; ") + "}" + d.typeSet(t)
	case *types.Union:
		var terms []string
		for term := range t.Terms() {
			terms = append(terms, map[bool]string{true: "~"}[term.Tilde()]+d.typ(term.Type()))
		}
		slices.Sort(terms)
		return strings.Join(terms, " | ")
	}
	panic(fmt.Sprintf("unknown kind of type %T", t))
}

// typeName returns the name of a type. One of this module that is not recorded may be renamed or moved, so only its kind counts.
func (d *apiDescriber) typeName(t *types.Named) string {
	obj := t.Obj()
	if obj.Pkg() == nil || !inModule(obj.Pkg().Path()) {
		return qualified(obj)
	}
	if name := d.names[obj]; name != "" && (d.recorded == nil || d.recorded[name] != "") {
		return name
	}
	if basic, ok := t.Underlying().(*types.Basic); ok {
		return "some " + d.typ(basic)
	}
	return "some " + strings.ToLower(reflect.TypeOf(t.Underlying()).Elem().Name())
}

// typeSet describes what a constraint requires besides methods.
func (d *apiDescriber) typeSet(t *types.Interface) string {
	text := ""
	for embedded := range t.EmbeddedTypes() {
		if i, ok := embedded.Underlying().(*types.Interface); !ok || !i.IsMethodSet() {
			text += " & " + d.typ(embedded)
		}
	}
	return text
}

func (d *apiDescriber) signature(s *types.Signature) string {
	list := func(tuple *types.Tuple) (all []string) {
		for v := range tuple.Variables() {
			all = append(all, d.typ(v.Type()))
		}
		return all
	}
	params, results := list(s.Params()), list(s.Results())
	if s.Variadic() {
		params[len(params)-1] = "..." + strings.TrimPrefix(params[len(params)-1], "[]")
	}
	text := "(" + strings.Join(params, ", ") + ")"
	if len(results) > 0 {
		text += " (" + strings.Join(results, ", ") + ")"
	}
	return text
}

func (d *apiDescriber) typeParams(list *types.TypeParamList) string {
	var all []string
	for p := range list.TypeParams() {
		all = append(all, d.typ(p)+" "+d.typ(p.Constraint()))
	}
	return brackets(all)
}

func (d *apiDescriber) typeArgs(list *types.TypeList) string {
	var all []string
	for t := range list.Types() {
		all = append(all, d.typ(t))
	}
	return brackets(all)
}

func brackets(all []string) string {
	if len(all) == 0 {
		return ""
	}
	return "[" + strings.Join(all, ", ") + "]"
}
