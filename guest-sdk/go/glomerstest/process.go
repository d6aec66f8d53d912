package glomerstest

// This file builds and runs the process of a node. harness.go in the SDK is its other side.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/build"
	"hash/crc32"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"
)

// patience is the real time after which a plugin counts as stuck.
func patience() time.Duration {
	if limit, err := time.ParseDuration(os.Getenv("GLOMERS_SPIN_LIMIT") + "s"); err == nil && limit > 0 {
		return limit
	}
	return time.Minute
}

// testDirectory is that of the test's package. It is read before a test can change the working directory.
var testDirectory, _ = os.Getwd()

// findPlugin returns the directory of the nearest main package at or above the test's, within its module.
func findPlugin() (string, error) {
	for directory := testDirectory; ; directory = filepath.Dir(directory) {
		// The build reports the errors of a package.
		if found, _ := build.ImportDir(directory, 0); found.IsCommand() && len(found.GoFiles) > 0 {
			return directory, nil
		}
		if _, err := os.Stat(filepath.Join(directory, "go.mod")); err == nil || directory == filepath.Dir(directory) {
			return "", errors.New("cannot find a main package; put the test in the plugin's directory, or below it")
		}
	}
}

// goCommand runs Go with the tags of the harness. Virtual time does not work with cgo.
func goCommand(directory, verb string, arguments ...string) ([]byte, error) {
	command := exec.Command("go", append([]string{verb, "-tags=faketime,glomers_harness", "-buildvcs=false", "-race=false"}, arguments...)...)
	command.Dir = directory
	command.Env = append(command.Environ(), "CGO_ENABLED=0")
	return command.CombinedOutput()
}

var executable = sync.OnceValues(func() (string, error) {
	if runtime.GOOS == "windows" {
		return "", errors.New("glomerstest needs Linux or macOS, because Go has no virtual time on Windows")
	}
	plugin, err := findPlugin()
	if err != nil {
		return "", err
	}
	// The tests of several packages run in parallel. The linker's flag is for harness_random.go.
	path := filepath.Join(plugin, fmt.Sprintf("build/host-scratch/unit-test-%08x", crc32.ChecksumIEEE([]byte(testDirectory))))
	if output, err := goCommand(plugin, "build", "-ldflags=-checklinkname=0", "-o", path, "."); err != nil {
		return "", fmt.Errorf("cannot build the plugin: %w\n%s", err, output)
	}
	// The linker drops the handlers from the test's own binary. Reading their directories makes an edit invalidate a cached pass.
	directories, err := goCommand(plugin, "list", "-deps", "-f", "{{if not .Standard}}{{.Dir}}{{end}}", ".")
	for directory := range strings.Lines(string(directories)) {
		_, _ = os.ReadDir(strings.TrimSuffix(directory, "\n"))
	}
	return path, err
})

type process struct {
	command           *exec.Cmd
	commands, results *os.File
	decoder           *json.Decoder
	output            bytes.Buffer
}

func startProcess(node string) (*process, error) {
	path, err := executable()
	if err != nil {
		return nil, err
	}
	theirCommands, commands, firstErr := os.Pipe()
	results, theirResults, err := os.Pipe()
	if err = errors.Join(firstErr, err); err != nil {
		return nil, err
	}
	defer theirCommands.Close()
	defer theirResults.Close()
	p := &process{command: exec.Command(path), commands: commands, results: results, decoder: json.NewDecoder(results)}
	// As in a component, goroutines switch only where they wait. A garbage collection would also switch them.
	p.command.Env = append(os.Environ(), "GOMAXPROCS=1", "GODEBUG=asyncpreemptoff=1", "GOGC=off", "GOMEMLIMIT=256MiB", "GLOMERS_TEST_NODE="+node)
	p.command.Stdout, p.command.Stderr, p.command.ExtraFiles = &p.output, &p.output, []*os.File{theirCommands, theirResults}
	return p, p.command.Start()
}

func (p *process) exchange(c command, result any) error {
	err := errors.Join(p.results.SetReadDeadline(time.Now().Add(patience())), json.NewEncoder(p.commands).Encode(c), p.decoder.Decode(result))
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return errors.New("the plugin does not become idle; look for an endless loop, or a goroutine that waits for a signal")
	case errors.Is(err, io.EOF):
		return errors.New("the plugin has crashed or broken an assertion, or its main function has returned")
	}
	return err
}

// stop ends the process, and returns what it has printed.
func (p *process) stop() string {
	// The process may have ended already.
	_ = errors.Join(p.command.Process.Kill(), p.command.Wait(), p.commands.Close(), p.results.Close())
	// With virtual time, Go puts a header before each write: this mark, a time of 8 bytes, and a length of 4.
	parts := strings.Split(p.output.String(), "\x00\x00PB")
	for i := 1; i < len(parts); i++ {
		parts[i] = parts[i][min(12, len(parts[i])):]
	}
	return strings.Join(parts, "")
}
