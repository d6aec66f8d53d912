package glomers

import (
	"errors"
	"fmt"
	"math"
)

// Why a [Disk] has not done something. Compare with [errors.Is].
var (
	// ErrDiskFull says that there is no room for it. Nothing was written.
	ErrDiskFull = errors.New("the disk is full")
	// ErrTooLarge says that a key or a value is longer than the host allows. Nothing was written.
	ErrTooLarge = errors.New("the value is too large for the disk")
	// ErrUnreadable says that what was written there is damaged, or not what was asked for. Another write makes it good again.
	ErrUnreadable = errors.New("the stored value is unreadable")
)

// diskErrors are in the contract's order.
var diskErrors = []error{ErrDiskFull, ErrTooLarge, ErrUnreadable}

// Disk is what a node remembers after a crash: keys with values, written by [json.Marshal]. The handler for "init" finds what
// has lasted.
//
//	mu.Lock()
//	sum += body.Delta
//	err := disk.Write("sum", sum)
//	mu.Unlock()
//	if err != nil {
//		return err
//	}
//	disk.Sync()
//	return n.Reply(msg, map[string]any{"type": "add_ok"})
//
// What is written can be read at once, but it lasts only when a [Disk.Sync] that was called after it has returned: whoever
// answers before that promises what a crash can take back. Of what was written later a crash may keep some and lose some, in
// any order.
type Disk struct{}

// Disk returns the node's disk.
func (n *Node) Disk() Disk { return Disk{} }

// Read reads the value of a key into v, as [json.Unmarshal]. If the key has none it returns false and leaves v as it is.
func (d Disk) Read(key string, v any) (found bool, err error) {
	value, err := d.ReadBytes(key)
	if value == nil || err != nil {
		return false, err
	}
	return true, unmarshalStored(value, v)
}

// ReadBytes returns the value of a key as it was written, nil if it has none.
func (d Disk) ReadBytes(key string) ([]byte, error) { return diskRead(key) }

// DiskEntry is a key with its value.
type DiskEntry struct {
	Key   string
	Value []byte
}

// Decode reads the value into v, as [json.Unmarshal].
func (e DiskEntry) Decode(v any) error { return unmarshalStored(e.Value, v) }

func unmarshalStored(value []byte, v any) error {
	if err := unmarshal(value, v); err != nil {
		return fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	return nil
}

// Scan returns all keys that begin with prefix, in order, byte by byte. So numbers in them need leading zeros.
func (d Disk) Scan(prefix string) ([]DiskEntry, error) {
	return diskScan(prefix, endOf(prefix), math.MaxUint32)
}

// ScanRange returns the keys from start on, up to end but without it, and no more than limit. If end is empty there is none.
func (d Disk) ScanRange(start, end string, limit int) ([]DiskEntry, error) {
	return diskScan(start, end, uint32(min(max(limit, 0), math.MaxUint32)))
}

// endOf returns the first key behind all that begin with prefix, or an empty string if there is no end to them.
func endOf(prefix string) string {
	for last := len(prefix) - 1; last >= 0; last-- {
		if prefix[last] < 0xFF {
			return prefix[:last] + string([]byte{prefix[last] + 1})
		}
	}
	return ""
}

// Write sets the value of a key.
func (d Disk) Write(key string, value any) error {
	batch := d.Batch()
	batch.Write(key, value)
	return batch.WriteAll()
}

// WriteBytes does so with bytes, of which a crash may keep only the beginning: for what is written once and tells where it
// ends.
func (d Disk) WriteBytes(key string, value []byte) error { return diskWrite(key, value) }

// Remove removes a key, if it is there.
func (d Disk) Remove(key string) { contractDiskRemove(key) }

// Sync waits until everything that was written before lasts. There is no timeout: a node whose disk fails ends.
func (d Disk) Sync() {
	synced := newWait[outcome]()
	calls.expect(contractDiskSync(), synced.end)
	synced.begin()
}

// DiskBatch is a set of changes of which a crash keeps all or none.
type DiskBatch struct {
	changes []diskChange
	err     error
}

// diskChange is a key's new value, nil to remove it.
type diskChange struct {
	key   string
	value []byte
}

// Batch returns an empty batch. Nothing is written before [DiskBatch.WriteAll].
func (d Disk) Batch() *DiskBatch { return &DiskBatch{} }

// Write sets the value of a key. That a value has no form in JSON is told by [DiskBatch.WriteAll].
func (b *DiskBatch) Write(key string, value any) {
	text, err := marshal(value)
	b.err = errors.Join(b.err, err)
	b.changes = append(b.changes, diskChange{key, text})
}

// Remove removes a key, if it is there.
func (b *DiskBatch) Remove(key string) { b.changes = append(b.changes, diskChange{key: key}) }

// WriteAll makes all changes, or none if there is an error.
func (b *DiskBatch) WriteAll() error {
	if b.err != nil || len(b.changes) == 0 {
		return b.err
	}
	return diskWriteAll(b.changes)
}
