package glomers

import (
	"errors"
	"fmt"
	"strings"
	"unsafe"
)

// saving is result<option<saved>, string> as it lies in memory.
type saving struct {
	isError uint32
	// Of an error the address of its text and the length, otherwise whether there is a state, and its version.
	first, second uint32
	// Of the state's text.
	address, length uint32
}

// saved is the outcome of the last onSave, and savedText keeps alive the text that it points to.
var (
	saved     saving
	savedText string
)

//go:wasmexport glomers:node/migrate@0.1.1#save
func onSave() unsafe.Pointer { return saveResult(running.save()) }

func saveResult(state []byte, err error) unsafe.Pointer {
	switch {
	case err != nil:
		savedText = valid(err.Error())
		saved = saving{isError: 1, first: addressOf(savedText), second: uint32(len(savedText))}
	case state == nil:
		saved = saving{}
	default:
		savedText = valid(asString(state))
		saved = saving{
			first: 1, second: uint32(running.version), address: addressOf(savedText), length: uint32(len(savedText)),
		}
	}
	return unsafe.Pointer(&saved)
}

//go:wasmexport glomers:node/migrate@0.1.1#load
func onLoad(
	id string, idsAt, idCount, settingsAt, settingCount, version, savedAt, savedLength uint32,
) unsafe.Pointer {
	id = strings.Clone(id)
	ids := textsAt(idsAt, idCount)
	pairs := textsAt(settingsAt, 2*settingCount)
	state := stateAt(savedAt, savedLength)
	clearArena()
	return start(id, ids, pairs, func() error {
		loss, err := loadState(running.state, state, func(text []byte) error { return running.load(int(version), text) })
		if loss != "" {
			return errors.New(loss)
		}
		return err
	})
}

// save returns the state for a successor, or nil while the node is not at rest.
func (n *Node) save() ([]byte, error) {
	if n.state != nil && !isAtRest() {
		return nil, nil
	}
	return unnoticed(n.snapshot)
}

// snapshot returns the state, whatever work is pending.
func (n *Node) snapshot() ([]byte, error) {
	if n.state == nil {
		return nil, errors.New("the plugin does not call Node.Migrate")
	}
	return saveState(n.state, n.defaults)
}

// load takes over what a predecessor has saved.
func (n *Node) load(version int, saved []byte) error {
	if n.state == nil {
		return errors.New("it does not call Node.Migrate")
	}
	err := n.read(version, saved)
	switch {
	case err == nil:
		createLocks(n.state)
		return nil
	case !errors.Is(err, ErrUnknownVersion):
		return fmt.Errorf("its state cannot be read: %w%s", err, n.conversionAdvice(version))
	case version > n.version:
		return fmt.Errorf("its state has version %d; this plugin knows versions up to %d", version, n.version)
	default:
		return fmt.Errorf("its state has version %d, which this plugin does not know; read it in the state's method Convert", version)
	}
}

// conversionAdvice is the remedy for a state that does not load, unless a conversion has failed.
func (n *Node) conversionAdvice(version int) string {
	if version != n.version {
		return ""
	}
	return "; keep the old type, or increase the version and give the state a method Convert"
}

func (n *Node) read(version int, saved []byte) error {
	if version == n.version {
		return unmarshal(saved, n.state)
	}
	if state, ok := n.state.(Converter); ok {
		return state.Convert(version, saved)
	}
	return ErrUnknownVersion
}
