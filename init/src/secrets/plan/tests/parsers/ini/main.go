// Reads texts as Grafana reads grafana.ini. readers.rs describes the input and the output.
package main

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"os"
	"strings"

	"gopkg.in/ini.v1"
)

func read(line string) string {
	text, err := base64.StdEncoding.DecodeString(line)
	if err != nil {
		return "!"
	}
	file, err := ini.Load(text)
	if err != nil {
		return "!"
	}

	var words []string
	for _, section := range file.Sections() {
		for _, key := range section.Keys() {
			words = append(words, base64.StdEncoding.EncodeToString([]byte(key.String())))
		}
	}
	return strings.Join(words, " ")
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(read(lines.Text()))
	}
}
