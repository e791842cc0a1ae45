// One dragonboat NodeHost for the benchmark of many groups. ../hosts.py has the commands.
//
//	dragonboat_host ID MEMBERS DIRECTORY GROUPS create|open [FLAG...]
//
// The flags' defaults are the fastest configuration found (docs/internals/benchmark-method.md).
package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"log"
	"math"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v3"
	"github.com/lni/dragonboat/v3/config"
	"github.com/lni/dragonboat/v3/logger"
	"github.com/lni/dragonboat/v3/statemachine"
)

const (
	recordBytes = 100
	bucketRatio = 1.05
	// Proposals in flight while every group is written once.
	writers = 512
)

type counter struct{ count uint64 }

func (c *counter) Update([]byte) (statemachine.Result, error) {
	c.count++
	return statemachine.Result{Value: c.count}, nil
}
func (c *counter) Lookup(interface{}) (interface{}, error) { return c.count, nil }
func (c *counter) SaveSnapshot(w io.Writer, _ statemachine.ISnapshotFileCollection, _ <-chan struct{}) error {
	return binary.Write(w, binary.LittleEndian, c.count)
}
func (c *counter) RecoverFromSnapshot(r io.Reader, _ []statemachine.SnapshotFile, _ <-chan struct{}) error {
	return binary.Read(r, binary.LittleEndian, &c.count)
}
func (c *counter) Close() error { return nil }

type host struct {
	*dragonboat.NodeHost
	id     uint64
	groups int
}

func (h host) propose(group int, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := h.SyncPropose(ctx, h.GetNoOPSession(uint64(group+1)), make([]byte, recordBytes))
	return err
}

// A quiesced follower doesn't notice that its leader is dead, even with a proposal. A read wakes it.
func (h host) wake(group int) {
	_, _ = h.ReadIndex(uint64(group+1), time.Second)
}

// A follower forwards a proposal, so the hosts divide the groups, whoever leads them. A group that fails goes to the
// end of the queue.
func (h host) write(round, index, hosts int) {
	for group := 0; group < h.groups && hosts < 3; group++ {
		h.wake(group)
	}
	queue := make(chan int, h.groups)
	var left sync.WaitGroup
	for group := index; group < h.groups; group += hosts {
		left.Add(1)
		queue <- group
	}
	for i := 0; i < writers; i++ {
		go func() {
			for group := range queue {
				if h.propose(group, 500*time.Millisecond) != nil {
					h.wake(group)
					time.Sleep(20 * time.Millisecond)
					queue <- group
					continue
				}
				fmt.Println("wrote", round, group)
				left.Done()
			}
		}()
	}
	left.Wait()
	close(queue)
}

func (h host) led() (groups []int) {
	for group := 0; group < h.groups; group++ {
		if leader, known, _ := h.GetLeaderID(uint64(group + 1)); known && leader == h.id {
			groups = append(groups, group)
		}
	}
	return groups
}

func (h host) load(seconds float64, callers int) {
	led := h.led()
	end := time.Now().Add(time.Duration(seconds * float64(time.Second)))
	var buckets [400]uint64
	var next, failed uint64
	var running sync.WaitGroup
	for i := 0; i < callers && len(led) > 0; i++ {
		running.Add(1)
		go func() {
			defer running.Done()
			for began := time.Now(); began.Before(end); began = time.Now() {
				if h.propose(led[atomic.AddUint64(&next, 1)%uint64(len(led))], 5*time.Second) != nil {
					atomic.AddUint64(&failed, 1)
					continue
				}
				bucket := math.Log(1+float64(time.Since(began).Microseconds())) / math.Log(bucketRatio)
				atomic.AddUint64(&buckets[int(math.Min(bucket, float64(len(buckets)-1)))], 1)
			}
		}()
	}
	running.Wait()
	fmt.Println("loaded", failed, strings.Trim(fmt.Sprint(buckets), "[]"))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	if len(os.Args) < 6 {
		log.Fatal("usage: dragonboat_host ID MEMBERS DIRECTORY GROUPS create|open [FLAG...]")
	}
	logs := map[string]config.LogDBConfig{"tiny": config.GetTinyMemLogDBConfig(), "small": config.GetSmallMemLogDBConfig(),
		"default": config.GetDefaultLogDBConfig()}
	logSize := flag.String("log", "tiny", "the log's memory: tiny, small or default")
	shards := flag.Uint64("shards", 1, "log shards and step workers")
	appliers := flag.Uint64("appliers", 1, "commit and apply workers")
	tick := flag.Uint64("tick", 100, "RTTMillisecond; it must divide 1000")
	heartbeat := flag.Uint64("heartbeat", 4, "HeartbeatRTT")
	garbage := flag.Int("gc", 400, "GOGC")
	must(0, flag.CommandLine.Parse(os.Args[6:]))
	debug.SetGCPercent(*garbage)
	expert := config.ExpertConfig{LogDB: logs[*logSize], Engine: config.GetDefaultEngineConfig()}
	expert.LogDB.Shards, expert.Engine.ExecShards = *shards, *shards
	expert.Engine.CommitShards, expert.Engine.ApplyShards = *appliers, *appliers
	for _, name := range []string{"raft", "rsm", "transport", "dragonboat", "logdb", "config", "settings", "raftpb"} {
		logger.GetLogger(name).SetLevel(logger.ERROR)
	}
	members := map[uint64]string{}
	for _, member := range strings.Split(os.Args[2], ",") {
		id, address, _ := strings.Cut(member, "@")
		members[must(strconv.ParseUint(id, 10, 64))] = address
	}
	h := host{id: must(strconv.ParseUint(os.Args[1], 10, 64)), groups: must(strconv.Atoi(os.Args[4]))}
	// dragonboat always syncs its log. The election timeout is one second, like quorate's host_timeout.
	h.NodeHost = must(dragonboat.NewNodeHost(
		config.NodeHostConfig{NodeHostDir: os.Args[3], RTTMillisecond: *tick, RaftAddress: members[h.id], Expert: expert}))
	for group := 0; group < h.groups; group++ {
		options := config.Config{NodeID: h.id, ClusterID: uint64(group + 1), ElectionRTT: 1000 / *tick, HeartbeatRTT: *heartbeat,
			CheckQuorum: true, Quiesce: true, SnapshotEntries: 200000, CompactionOverhead: 200000}
		create := func(uint64, uint64) statemachine.IStateMachine { return &counter{} }
		must(0, h.StartCluster(members, false, create, options))
	}
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		var command string
		var first float64
		var second, third int
		must(fmt.Sscan(in.Text(), &command, &first, &second, &third))
		switch command {
		case "write":
			go h.write(int(first), second, third)
		case "load":
			h.load(first, second)
		default:
			fmt.Println("described", len(h.led()))
		}
	}
}
