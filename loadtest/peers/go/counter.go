//go:build counter

package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/redis/go-redis/v9"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"
)

const (
	// Votes that are counted at the same time, so that MongoDB shares its syncs between them.
	countingWorkers = 64
	// Redis hash with the number of votes per band.
	countsKey = "peer:bands"
)

// Counts each queued vote with one insert into MongoDB and one increment in Redis. Unlike Marea, it loses the increment
// if it crashes between the two, and it keeps one tally instead of four.
type counter struct {
	votes  *mongo.Collection
	counts *redis.ClusterClient
}

func init() {
	startCounting = startCounter
}

func startCounter(amqpURL, queue string) (countVotes, error) {
	mongoURL, redisURL := os.Getenv("MONGO"), os.Getenv("REDIS")
	durable := writeconcern.Majority()
	durable.Journal = new(true)
	client, err := mongo.Connect(options.Client().ApplyURI(mongoURL).SetWriteConcern(durable).SetRetryWrites(false))
	if err != nil {
		return nil, err
	}
	counts := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs:    []string{strings.TrimSuffix(strings.TrimPrefix(redisURL, "redis://"), "/")},
		PoolSize: countingWorkers,
	})
	deliveries, err := consume(amqpURL, queue)
	if err != nil {
		return nil, err
	}
	c := &counter{client.Database("peer").Collection("votes"), counts}
	for range countingWorkers {
		go func() {
			for delivery := range deliveries {
				if err := errors.Join(c.count(delivery.Body), delivery.Ack(false)); err != nil {
					log.Fatal(err)
				}
			}
		}()
	}
	return c.total, nil
}

func consume(url, queue string) (<-chan amqp.Delivery, error) {
	connection, err := amqp.DialConfig(url, amqp.Config{Dial: dialBuffered})
	if err != nil {
		return nil, err
	}
	channel, err := connection.Channel()
	if err != nil {
		return nil, err
	}
	if err := channel.Qos(4*countingWorkers, 0, false); err != nil {
		return nil, err
	}
	go exitWhenClosed(channel)
	return channel.Consume(queue, "", false, false, false, false, nil)
}

func (c *counter) count(body []byte) error {
	var vote vote
	if err := json.Unmarshal(body, &vote); err != nil {
		return err
	}
	document := bson.M{"_id": vote.ID, "name": vote.Name, "album": vote.Album, "year": vote.Year, "rank": vote.Rank}
	_, err := c.votes.InsertOne(context.Background(), document)
	if mongo.IsDuplicateKeyError(err) {
		return nil
	}
	if err != nil {
		return err
	}
	return c.counts.HIncrBy(context.Background(), countsKey, vote.Name, 1).Err()
}

// Returns the number of counted votes.
func (c *counter) total() (int, error) {
	var counts []int
	err := c.counts.HVals(context.Background(), countsKey).ScanSlice(&counts)
	total := 0
	for _, count := range counts {
		total += count
	}
	return total, err
}
