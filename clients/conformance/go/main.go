// Command driver runs the commands of the conformance suite with the Go library. The README in the
// parent folder describes them.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/holdfast"
	"example.com/holdfast/holdfasttest"
)

// seconds is a time in a command.
type seconds float64

func (s seconds) duration() time.Duration { return time.Duration(float64(s) * float64(time.Second)) }

// period is a number of seconds, or the name of a calendar period.
type period struct {
	seconds
	calendar holdfast.Calendar
}

func (p *period) UnmarshalJSON(data []byte) error {
	var name string
	if json.Unmarshal(data, &name) != nil {
		return json.Unmarshal(data, &p.seconds)
	}
	p.calendar = holdfast.Calendar(strings.ToUpper(name))
	return nil
}

// sharing has the options of a shared lock. A nil field is absent from the command.
type sharing struct {
	Shared  bool `json:"shared"`
	Limit   *int `json:"limit"`
	Permits *int `json:"permits"`
}

// item is an element of a command's names, which is a string or an object.
type item struct{ holdfast.LockItem }

func (i *item) UnmarshalJSON(data []byte) error {
	if json.Unmarshal(data, &i.Name) == nil {
		return nil
	}
	var object struct {
		Name string `json:"name"`
		sharing
	}
	err := json.Unmarshal(data, &object)
	i.LockItem = holdfast.LockItem{
		Name: object.Name, Shared: object.Shared, Limit: itemCount(object.Limit), Permits: itemCount(object.Permits),
	}
	return err
}

// itemCount turns a given 0 into another invalid value, because a LockItem takes 0 for an absent one.
func itemCount(count *int) int {
	switch {
	case count == nil:
		return 0
	case *count == 0:
		return -1
	}
	return *count
}

type command struct {
	ID           json.RawMessage   `json:"id"`
	Op           string            `json:"op"`
	Handle       string            `json:"handle"`
	Name         string            `json:"name"`
	Names        []item            `json:"names"`
	Session      string            `json:"session"`
	Value        string            `json:"value"`
	Prefix       string            `json:"prefix"`
	Pool         string            `json:"pool"`
	Key          string            `json:"key"`
	Cost         *float64          `json:"cost"`
	TTL          seconds           `json:"ttl"`
	Wait         *seconds          `json:"wait"`
	MaxHold      *seconds          `json:"max_hold"`
	StopTime     seconds           `json:"stop_time"`
	Seconds      seconds           `json:"seconds"`
	Per          period            `json:"per"`
	Remember     seconds           `json:"remember"`
	TimeZone     string            `json:"time_zone"`
	ReturnOnStop bool              `json:"return_on_stop"`
	Owner        *string           `json:"owner"`
	Metadata     map[string]string `json:"metadata"`
	Count        int               `json:"count"`
	Fail         bool              `json:"fail"`
	QueueLocally bool              `json:"queue_locally"`
	sharing

	// These fields are for rate limits.
	Prices        []price               `json:"prices"`
	HashKey       bool                  `json:"hash_key"`
	Timeout       seconds               `json:"timeout"`
	OnUnavailable holdfast.OutagePolicy `json:"on_unavailable"`

	// These fields are for the in-memory service.
	Client    string  `json:"client"`
	Action    string  `json:"action"`
	Available bool    `json:"available"`
	Rate      float64 `json:"rate"`
	Burst     float64 `json:"burst"`
}

// fields is one line of output.
type fields map[string]any

type driver struct {
	client  *holdfast.Client
	rival   *holdfast.Client // It is nil without the in-memory service.
	service *holdfasttest.MemoryService

	mu      sync.Mutex
	output  *json.Encoder
	handles map[string]any
	cancels map[string]context.CancelFunc
}

// endlessTest stands for a test that lasts as long as the driver.
type endlessTest struct{ testing.TB }

func (endlessTest) Helper()        {}
func (endlessTest) Cleanup(func()) {}

func main() {
	d := &driver{
		output:  json.NewEncoder(os.Stdout),
		handles: map[string]any{},
		cancels: map[string]context.CancelFunc{},
	}
	if os.Getenv("CONFORMANCE_MEMORY") == "1" {
		d.service = holdfasttest.NewMemoryService(endlessTest{})
		d.client, d.rival = d.service.Client(holdfast.Config{}), d.service.Client(holdfast.Config{Owner: "rival"})
	} else {
		var err error
		if d.client, err = holdfast.New(holdfast.Config{}); err != nil {
			log.Fatal(err)
		}
	}
	d.print(fields{"event": "ready"})

	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		var c command
		if err := json.Unmarshal(lines.Bytes(), &c); err != nil {
			log.Fatal(err)
		}
		// The context exists before the next line is read, which may cancel it.
		go d.respond(d.contextOf(c), c)
	}
	if err := d.client.Close(); err != nil {
		log.Print(err)
	}
}

func (d *driver) clientOf(c command) *holdfast.Client {
	if c.Client == "rival" {
		return d.rival
	}
	return d.client
}

func (d *driver) contextOf(c command) context.Context {
	switch c.Op {
	case "lock", "lock_all", "campaign", "run_once", "open_session", "watch", "observe", "allow":
		d.mu.Lock()
		defer d.mu.Unlock()
		var ctx context.Context
		ctx, d.cancels[c.Handle] = context.WithCancel(context.Background())
		return ctx
	}
	return context.Background()
}

func (d *driver) respond(ctx context.Context, c command) {
	result, err := d.execute(ctx, c)
	var failure *holdfast.Error
	switch {
	case errors.As(err, &failure):
		result = fields{"error": failure.Code, "message": failure.Message, "field": failure.Field}
	case errors.Is(err, errJobFailed):
		result = fields{"error": "JOB_FAILED"}
	case err != nil:
		result = fields{"error": "DRIVER", "message": err.Error()}
	case result == nil:
		result = fields{}
	}
	result["id"] = c.ID
	d.print(result)
}

func (d *driver) print(line fields) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.output.Encode(line); err != nil {
		log.Fatal(err)
	}
}

func (d *driver) store(handle string, value any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.handles[handle] = value
}

// use calls action with the value of a handle, which must have the type T.
func use[T any](d *driver, handle string, action func(T) (fields, error)) (fields, error) {
	d.mu.Lock()
	value, ok := d.handles[handle].(T)
	d.mu.Unlock()
	if !ok {
		return nil, errors.New("the handle " + handle + " is unknown or has another type")
	}
	return action(value)
}
