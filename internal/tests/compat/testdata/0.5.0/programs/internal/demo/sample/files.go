package sample

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
)

// The files look like the repository of an online shop.
const (
	services = "accounts billing catalog checkout inventory notifications orders search shipping support"
	nouns    = "address batch cart coupon customer event export invoice item label payment price refund report session tax token user"
	verbs    = "create delete import list update validate"
)

// paths returns the files, with slashes, in the order of a depth-first walk by name.
func paths() []string {
	random := rand.NewPCG(1, 1)
	all := []string{"Makefile", "README.md", "go.mod"}
	for service := range strings.FieldsSeq(services) {
		all = append(all, service+"/Dockerfile", service+"/README.md", service+"/main.go")
		for _, part := range []struct {
			folder, extension string
			maxFiles          uint64
		}{
			{"api", ".go", 90},
			{"api/client", ".go", 40},
			{"docs", ".md", 20},
			{"scripts", ".sh", 4},
			{"store", ".go", 80},
			{"store/queries", ".sql", 60},
			{"web/components", ".ts", 100},
		} {
			names := fileNames()
			for range 2 + random.Uint64()%part.maxFiles {
				i := int(random.Uint64() % uint64(len(names)))
				all = append(all, path.Join(service, part.folder, names[i]+part.extension))
				names = slices.Delete(names, i, i+1)
			}
		}
	}
	slices.SortFunc(all, func(a, b string) int { return slices.Compare(strings.Split(a, "/"), strings.Split(b, "/")) })
	return all
}

func fileNames() (names []string) {
	for noun := range strings.FieldsSeq(nouns) {
		for verb := range strings.FieldsSeq(verbs) {
			names = append(names, noun+"_"+verb)
		}
	}
	return names
}

// content returns the text of a file. Most files are short and a few are long.
func content(file string, seed uint64) []byte {
	random := rand.NewPCG(2, seed)
	pick := func(words string) string {
		all := strings.Fields(words)
		return all[random.Uint64()%uint64(len(all))]
	}
	var text []byte
	for range 1 + random.Uint64()%(4<<(random.Uint64()%5)) {
		text = fmt.Appendf(text, template(path.Ext(file)), pick(verbs), pick(nouns))
	}
	return text
}

// template returns a block of code in the language of a file, with placeholders for a verb and a noun.
func template(extension string) string {
	switch extension {
	case ".go":
		return "// %[1]s handles a request to %[1]s one %[2]s.\nfunc (s *%[2]sService) %[1]s(ctx context.Context, id int64) error {\n" +
			"\tif id <= 0 {\n\t\treturn errInvalidID\n\t}\n\treturn s.store.%[1]s(ctx, id)\n}\n\n"
	case ".ts":
		return "/*\n * Asks the server to %[1]s one %[2]s.\n */\nexport async function %[1]s_%[2]s(id: number) {\n" +
			"  return post(`/%[2]s/${id}/%[1]s`);\n}\n\n"
	case ".sql":
		return "-- name: %[1]s_%[2]s\nSELECT id, created_at\nFROM %[2]s\nWHERE id = $1;\n\n"
	case ".md":
		return "## How to %[1]s one %[2]s\n\nSend a request to `/%[2]s/{id}/%[1]s`.\n\n"
	}
	return "# %[1]s every %[2]s\nshop %[2]s %[1]s --all\n\n"
}
