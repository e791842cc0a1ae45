// Copies the topic "input" to the topic "franz" in transactions, and aborts some of those transactions. The program
// runs until a fatal error occurs.
//
//	franz HOST:PORT,… TRANSACTIONAL_ID
package main

import (
	"context"
	"log"
	"math/rand"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.TransactionalID(os.Args[2]),
		kgo.TransactionTimeout(10*time.Second),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumerGroup("franz"),
		kgo.ConsumeTopics("input"),
		kgo.SessionTimeout(6*time.Second),
		kgo.HeartbeatInterval(time.Second),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil)),
	)
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	for {
		fetches := session.PollFetches(ctx)
		if fetches.NumRecords() == 0 {
			continue
		}
		if err := session.Begin(); err != nil {
			log.Fatal(err)
		}
		var copies []*kgo.Record
		fetches.EachRecord(func(record *kgo.Record) {
			copies = append(copies, &kgo.Record{Topic: "franz", Key: record.Key, Value: record.Value})
		})
		commits := session.ProduceSync(ctx, copies...).FirstErr() == nil && rand.Float64() >= 0.1
		if _, err := session.End(ctx, kgo.TransactionEndTry(commits)); err != nil {
			log.Fatal(err)
		}
	}
}
