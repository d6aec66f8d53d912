package glomers

import (
	"slices"
	"sync"
	"testing"
	"time"
)

type lockedPeer struct {
	*sync.RWMutex
	Next    *lockedPeer
	lock    *sync.Mutex
	skipped *sync.Mutex `json:"-"`
	wake    chan int
	timer   *time.Timer
}

type lockedState struct {
	Values   map[string]lockedPeer
	Pointers map[string]*lockedPeer
	List     []lockedPeer
	node     *Node
	done     chan int
}

func TestDecodedElementsGetLocks(t *testing.T) {
	kept := &sync.Mutex{}
	s := lockedState{List: []lockedPeer{{lock: kept}}}
	if err := unmarshal([]byte(`{"Values":{"a":{}},"Pointers":{"a":{"Next":{}},"b":null},"List":[{},{}]}`), &s); err != nil {
		t.Fatal(err)
	}
	createLocks(&s)
	for i, peer := range []lockedPeer{s.Values["a"], *s.Pointers["a"], *s.Pointers["a"].Next, s.List[1]} {
		if peer.lock == nil || peer.RWMutex == nil || peer.skipped != nil || peer.wake != nil {
			t.Errorf("element %d is %+v", i, peer)
		}
	}
	if s.List[0].lock != kept {
		t.Error("a lock that existed was replaced")
	}
}

func TestOnlyHandlesThatMainDoesNotCreateAreListed(t *testing.T) {
	s := lockedState{node: &Node{}, List: []lockedPeer{{}}}
	ofMain := handlesOf(&s)
	if later := laterHandles(&s, ofMain); len(later) > 0 {
		t.Errorf("an unchanged state has %v", later)
	}
	cycle := &lockedPeer{wake: make(chan int), lock: &sync.Mutex{}, skipped: &sync.Mutex{}, timer: &time.Timer{}}
	cycle.Next = cycle
	s.Pointers, s.done = map[string]*lockedPeer{"a": cycle}, make(chan int)
	if later := laterHandles(&s, ofMain); !slices.Equal(later, []string{"state.Pointers[*].wake", "state.done"}) {
		t.Errorf("got %v", later)
	}
}
