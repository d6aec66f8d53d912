package glomers

// This file records the handlers and callbacks that are in progress, and where each goroutine comes from.

// label identifies the origin of a goroutine by its address. The runtime reads it as an empty list of profiler labels.
type label struct {
	_       []struct{}
	request uint64 // of a handler
	// A protected job has a label of its own, which refers to the goroutine's origin.
	job    uint64
	origin *label
}

// fromStart is the label of main, of the start hooks, and of their descendants.
var fromStart = new(label)

// The plugin's packages are initialized after this one, and may start goroutines.
func init() { setLabel(fromStart) }

type activityKind int

const (
	handlerActivity activityKind = iota
	rpcActivity
	timerActivity
)

// activity is a handler that is running, or a callback that waits for its event.
type activity struct {
	kind   activityKind
	code   uintptr
	origin *label // of a callback

	// The remaining fields describe a handler.
	label       label
	messageType string
	request     uint64
	hasRequest  bool

	older, newer *activity
}

// newestActivity is the head of a linked list. A map would draw random numbers, and so change the runs of stored seeds.
// The list needs no lock, because goroutines switch only where they wait or allocate.
var newestActivity *activity

func (a *activity) begin() *activity {
	a.older, newestActivity = newestActivity, a
	if a.older != nil {
		a.older.newer = a
	}
	return a
}

func (a *activity) end() {
	if a.older != nil {
		a.older.newer = a.newer
	}
	if a.newer != nil {
		a.newer.older = a.older
	} else {
		newestActivity = a.older
	}
	a.older, a.newer = nil, nil
	// A handler's goroutines keep this alive. A short string can share its allocation with a mutex, and so hide a leak.
	a.messageType = ""
}

// expectCallback records that fn waits for an event.
func expectCallback(kind activityKind, fn any) *activity {
	return (&activity{kind: kind, code: codeOf(fn), origin: currentLabel()}).begin()
}

// waitingCallbacks counts the callbacks of Node.RPC and Node.AfterFunc.
func waitingCallbacks() (count int) {
	for a := newestActivity; a != nil; a = a.older {
		if a.kind != handlerActivity {
			count++
		}
	}
	return count
}

// runHandler calls a handler. Its frame tells the handler's goroutine from those that only inherit its label.
func runHandler(messageType string, handler HandlerFunc, msg Message) error {
	a := &activity{code: codeOf(handler), messageType: messageType, request: msg.request, hasRequest: msg.wantsAnswer}
	defer a.begin().end()
	a.label.request = msg.request
	setLabel(&a.label)
	awaitInit(msg)
	return handler(msg)
}

// goFrom runs fn in a goroutine with this label.
func goFrom(origin *label, fn func()) {
	endExclusive() // A callback of init must run before the state is restored.
	defer setLabel(currentLabel())
	setLabel(origin)
	go fn()
}
