// Vault, built from its Go module, because Debian has no package.
//
// A dependency parses a CA with a negative serial number at startup, and panics without this directive.

//go:debug x509negativeserial=1
package main

import (
	"os"

	"github.com/hashicorp/vault/command"
)

func main() {
	os.Exit(command.Run(os.Args[1:]))
}
