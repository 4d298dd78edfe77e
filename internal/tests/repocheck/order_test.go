package repocheck_test

import (
	"go/ast"
	"go/token"
	"testing"
)

// In "return x, f(&x)", Go does not specify whether x is read before or after the call.
func TestNoReturnDependsOnTheOrderOfEvaluation(t *testing.T) {
	t.Parallel()
	for _, f := range goFiles(t) {
		for node := range ast.Preorder(f.ast) {
			ret, ok := node.(*ast.ReturnStmt)
			if !ok || len(ret.Results) < 2 {
				continue
			}
			written := map[string]bool{}
			for _, result := range ret.Results {
				if call, ok := result.(*ast.CallExpr); ok {
					collectWrites(call, written)
				}
			}
			for _, result := range ret.Results {
				if name := variableOf(result); name != "" && written[name] {
					t.Errorf("%s returns %s beside a call that may change it: make the call first", f.at(ret), name)
				}
			}
		}
	}
}

// collectWrites adds the variables whose address the call takes, or that a function literal in it assigns.
func collectWrites(call *ast.CallExpr, written map[string]bool) {
	for node := range ast.Preorder(call) {
		switch n := node.(type) {
		case *ast.UnaryExpr:
			if n.Op == token.AND {
				written[variableOf(n.X)] = true
			}
		case *ast.IncDecStmt:
			written[variableOf(n.X)] = true
		case *ast.AssignStmt:
			for _, left := range n.Lhs {
				written[variableOf(left)] = true
			}
		}
	}
}

// variableOf returns x for the expressions x and x.field, and "" for any other.
func variableOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return variableOf(e.X)
	}
	return ""
}
