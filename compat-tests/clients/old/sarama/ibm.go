//go:build tools

package main

// The tests build main.go a second time with this import, so go.mod must keep it.
import _ "github.com/IBM/sarama"
