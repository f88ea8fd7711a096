// A small server that makes tokens, and franz-go with one of them:
//
//	oauth provider HTTP_ADDRESS HTTPS_ADDRESS DIR
//	oauth client BROKER TOKEN_URL
package main

import (
	"fmt"
	"os"
)

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func main() {
	if os.Args[1] == "provider" {
		provide(os.Args[2], os.Args[3], os.Args[4])
	} else {
		logIn(os.Args[2], os.Args[3])
	}
}
