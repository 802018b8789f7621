// Takes votes in the usual way: fasthttp reads the request, amqp091-go publishes one persistent message per vote to a
// quorum queue, and the response is sent after the broker's confirm.
//
// Optimized for speed: fasthttp needs a third less CPU time than net/http, messages of concurrent requests are sent to
// the broker in one system call (write_buffer.go), and the garbage collector runs less often. Go uses all cores by
// default. More channels or connections to the broker do not help. The queue has the same settings as Marea's (quorum,
// reject-publish). Settings: PORT (default 8090), AMQP, QUEUE.
//
// Built with the tag "counter", it also counts the votes (counter.go). Settings: MONGO, and REDIS, the URL of a node of
// a cluster.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"log"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/google/uuid"
	"github.com/valyala/fasthttp"
)

const (
	// Growth of the heap, in percent, until the next garbage collection. The live heap is a few megabytes.
	gcPercent = 400
	// Maximum bytes of a request, as in Fastify.
	maxBodyBytes = 1 << 20
)

// Returns the number of counted votes.
type countVotes func() (int, error)

// Nil without the tag "counter", which takes a while to compile.
var startCounting func(amqpURL, queue string) (countVotes, error)

type server struct {
	*publisher
	// Nil if votes are only queued.
	counted countVotes
}

type accepted struct {
	Accepted int      `json:"accepted"`
	IDs      []string `json:"ids"`
}

func main() {
	debug.SetGCPercent(gcPercent)
	url := cmp.Or(os.Getenv("AMQP"), "amqp://guest:guest@127.0.0.1:5672")
	publisher, err := connect(url, cmp.Or(os.Getenv("QUEUE"), "peer.votes"))
	if err != nil {
		log.Fatal(err)
	}
	handler := server{publisher: publisher}
	if startCounting != nil {
		if handler.counted, err = startCounting(url, publisher.queue); err != nil {
			log.Fatal(err)
		}
	}
	server := &fasthttp.Server{Handler: handler.answer, MaxRequestBodySize: maxBodyBytes}
	go func() {
		if err := server.ListenAndServe("127.0.0.1:" + cmp.Or(os.Getenv("PORT"), "8090")); err != nil {
			log.Fatal(err)
		}
	}()
	stopped, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	<-stopped.Done()
	// Returns after the last response, so no confirm is outstanding.
	if err := server.Shutdown(); err != nil {
		log.Fatal(err)
	}
}

func (s server) answer(request *fasthttp.RequestCtx) {
	switch path := string(request.Path()); {
	case path == "/votes" && request.IsPost():
		s.takeVote(request)
	case path == "/standings" && request.IsGet() && s.counted != nil:
		s.showStandings(request)
	case path == "/livez" && request.IsGet():
		request.SetBodyString("ok")
	default:
		request.SetStatusCode(fasthttp.StatusNotFound)
	}
}

func (s server) showStandings(request *fasthttp.RequestCtx) {
	total, err := s.counted()
	if err != nil {
		respond(request, fasthttp.StatusServiceUnavailable, map[string]string{"error": err.Error()})
		return
	}
	respond(request, fasthttp.StatusOK, map[string]any{"totals": map[string]int{"counted": total}})
}

func (p *publisher) takeVote(request *fasthttp.RequestCtx) {
	vote, err := parseVote(request.PostBody())
	if err != nil {
		respond(request, fasthttp.StatusBadRequest, map[string]string{"error": err.Error()})
		return
	}
	if vote.ID == nil {
		id := uuid.NewString()
		vote.ID = &id
	}
	if err := p.publish(vote); err != nil {
		request.Response.Header.Set("Retry-After", "1")
		respond(request, fasthttp.StatusServiceUnavailable, map[string]string{"error": "not accepted"})
		return
	}
	respond(request, fasthttp.StatusAccepted, accepted{Accepted: 1, IDs: []string{*vote.ID}})
}

func respond(request *fasthttp.RequestCtx, status int, body any) {
	request.SetStatusCode(status)
	request.SetContentType("application/json")
	// Cannot fail: the bodies consist of strings and numbers, and the response is buffered.
	_ = json.NewEncoder(request).Encode(body)
}
