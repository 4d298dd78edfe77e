// Command openapi prints the API's OpenAPI document. It needs no database.
package main

import (
	"fmt"
	"os"

	"github.com/coppicehq/coppice/admin/api"
)

func main() {
	document, err := api.OpenAPI()
	if err == nil {
		_, err = os.Stdout.Write(document)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "openapi:", err)
		os.Exit(1)
	}
}
