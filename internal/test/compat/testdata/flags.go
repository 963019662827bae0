// The compatibility tests add this file to package main with go build -overlay,
// because --help does not show every default.

package main

import (
	"fmt"
	"io"
	"os"

	"github.com/alecthomas/kong"
)

func init() {
	if len(os.Args) != 2 || os.Args[1] != "compat-flags" {
		return
	}
	_, _, err := parseWith([]string{"version"}, io.Discard, kong.WithBeforeApply(func(k *kong.Kong) error {
		compatPrint("sluice", k.Model.Node)
		return nil
	}))
	if err != nil {
		panic(err)
	}
	os.Exit(0)
}

func compatPrint(command string, node *kong.Node) {
	fmt.Println("command", command)
	for i, arg := range node.Positional {
		fmt.Println("argument", command, i+1)
		if !arg.Required {
			fmt.Println("argument", command, i+1, "optional")
		}
	}
	for _, flag := range node.Flags {
		for _, name := range append([]string{flag.Name}, flag.Aliases...) {
			prefix := "flag " + command + " --" + name
			fmt.Println(prefix)
			if !flag.Required {
				fmt.Printf("%s default=%q\n", prefix, flag.Default)
			}
			if flag.Short != 0 {
				fmt.Printf("%s short=%c\n", prefix, flag.Short)
			}
			for _, env := range flag.Envs {
				if env != "-" {
					fmt.Println(prefix, "env="+env)
				}
			}
			if flag.Enum != "" {
				for _, value := range flag.EnumSlice() {
					fmt.Println(prefix, "accepts="+value)
				}
			}
		}
	}
	for _, child := range node.Children {
		for _, name := range append([]string{child.Name}, child.Aliases...) {
			compatPrint(command+" "+name, child)
		}
	}
}
