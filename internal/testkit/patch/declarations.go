package patch

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"slices"
	"strings"
)

// declarations are the imports, constants, variables, types, fields and functions of a Go file.
type declarations struct {
	source string
	file   *ast.File
	byName map[string]declaration
}

type declaration struct {
	node     ast.Node
	text     string
	head     string // text without the body of a function, or the fields of a struct
	body     string // of a function
	fieldOf  string // for a field, the name of its struct
	methodOf string // for a method, the name of its receiver type
	// actsByItself is true for declarations that can have an effect although no code refers to
	// them: init functions, and exported methods, exported fields and embedded fields, which may
	// implement an interface or be encoded.
	actsByItself bool
}

// offsetOf converts a position into a byte offset. It is correct only for the first file of a
// token.FileSet.
func offsetOf(p token.Pos) int { return int(p) - 1 }

func (d *declarations) text(n ast.Node) string { return d.source[offsetOf(n.Pos()):offsetOf(n.End())] }

func parseDeclarations(source string) (*declarations, error) {
	file, err := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	d := &declarations{source, file, map[string]declaration{}}
	for _, node := range file.Decls {
		switch node := node.(type) {
		case *ast.FuncDecl:
			d.addFunction(node)
		case *ast.GenDecl:
			d.addGroup(node)
		}
	}
	return d, nil
}

func (d *declarations) addFunction(f *ast.FuncDecl) {
	name, body, receiver := f.Name.Name, "", ""
	if f.Recv != nil {
		receiver = strings.TrimPrefix(d.text(f.Recv.List[0].Type), "*")
		name = receiver + "." + name
	}
	if f.Body != nil {
		body = d.text(f.Body)
	}
	d.byName[name] = declaration{
		node:         f,
		text:         d.text(f),
		head:         strings.TrimSuffix(d.text(f), body),
		body:         body,
		methodOf:     receiver,
		actsByItself: name == "init" || (f.Recv != nil && f.Name.IsExported()),
	}
}

func (d *declarations) addGroup(group *ast.GenDecl) {
	for _, spec := range group.Specs {
		switch spec := spec.(type) {
		case *ast.ImportSpec:
			d.byName["import "+d.text(spec)] = declaration{}
		case *ast.TypeSpec:
			d.addType(spec)
		case *ast.ValueSpec: // the group counts as a whole, because of iota
			d.byName[spec.Names[0].Name] = declaration{text: d.text(group), head: d.text(group)}
			return
		}
	}
}

func (d *declarations) addType(spec *ast.TypeSpec) {
	name, head := spec.Name.Name, d.text(spec)
	if s, isStruct := spec.Type.(*ast.StructType); isStruct {
		head = strings.TrimSuffix(head, d.text(s.Fields))
		for _, field := range s.Fields.List {
			// ignore white space, because a new field may change the alignment of the others
			words := strings.Fields(d.text(field))
			text := strings.Join(words, " ")
			d.byName[name+"."+words[0]] = declaration{text: d.text(field), head: text, fieldOf: name,
				actsByItself: len(field.Names) == 0 || field.Names[0].IsExported()}
		}
	}
	d.byName[name] = declaration{node: spec, text: "type " + d.text(spec), head: head}
}

// firstChangeBesideBodies returns the name of the first declaration that is missing in after, or
// differs in more than a function body. It returns "" if there is none. A missing import does not
// count.
func (d *declarations) firstChangeBesideBodies(after *declarations) string {
	for _, name := range slices.Sorted(maps.Keys(d.byName)) {
		if d.byName[name].head != after.byName[name].head {
			return name
		}
	}
	return ""
}

// callOf returns statements that run body instead of the body of f, and then return. body is
// wrapped in a function literal with the same parameters, so that its labels and short variable
// declarations keep their meaning.
func (d *declarations) callOf(f *ast.FuncDecl, body string) string {
	var parameters, arguments []string
	for _, field := range f.Type.Params.List {
		kind := d.text(field.Type)
		if element, isVariadic := strings.CutPrefix(kind, "..."); isVariadic {
			kind = "[]" + element
		}
		for _, name := range field.Names {
			if name.Name != "_" {
				parameters, arguments = append(parameters, name.Name+" "+kind), append(arguments, name.Name)
			}
		}
	}
	in, call := strings.Join(parameters, ", "), strings.Join(arguments, ", ")
	if f.Type.Results == nil {
		return fmt.Sprintf("func(%s) %s(%s)\nreturn", in, body, call)
	}
	return fmt.Sprintf("return func(%s) %s %s(%s)", in, d.text(f.Type.Results), body, call)
}
