// Print the type errors of the package in a directory. Run it in the module's root.
// The module's own packages are read from source. All others are left out, so nothing is downloaded.
package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

type loader struct {
	files  *token.FileSet
	module string
	known  map[string]*types.Package
}

func (l loader) Import(path string) (*types.Package, error) {
	if _, seen := l.known[path]; !seen && l.module != "" && strings.HasPrefix(path, l.module) {
		l.known[path] = nil
		l.known[path] = l.check("."+strings.TrimPrefix(path, l.module), false)
	}
	if l.known[path] == nil {
		return nil, errors.New("not in this module")
	}
	return l.known[path], nil
}

func (l loader) check(directory string, isAsked bool) (checked *types.Package) {
	paths, _ := filepath.Glob(filepath.Join(directory, "*.go"))
	packages := map[string][]*ast.File{}
	for _, path := range paths {
		if isAsked || !strings.HasSuffix(path, "_test.go") {
			if file, err := parser.ParseFile(l.files, path, nil, 0); err == nil {
				packages[file.Name.Name] = append(packages[file.Name.Name], file)
			}
		}
	}
	config := types.Config{Importer: l, Error: func(err error) {
		if isAsked {
			fmt.Println(err)
		}
	}}
	for name, files := range packages {
		checked, _ = config.Check(name, l.files, files, nil)
	}
	return checked
}

func main() {
	l := loader{files: token.NewFileSet(), known: map[string]*types.Package{}}
	manifest, _ := os.ReadFile("go.mod")
	if found := regexp.MustCompile(`(?m)^module (\S+)`).FindSubmatch(manifest); found != nil {
		l.module = string(found[1])
	}
	l.check(os.Args[1], true)
}
