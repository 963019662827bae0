package conformance

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"
)

// liveRoom is the room of the suite's shared publisher. The first check that needs it
// opens it, and it stays open until the last stage.
type liveRoom struct {
	once      sync.Once
	err       error
	room      Room
	publisher *Publisher
}

// open starts the publisher on the first call. Without a WHIP endpoint, another client
// must already be publishing.
func (l *liveRoom) open(ctx context.Context, s *suite) error {
	l.once.Do(func() {
		l.room = s.target.defaultRoom()
		if s.roomPerCheck {
			l.room = s.target.room("live" + randomText(4))
		}
		// The publisher outlives the check that starts it.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 15*time.Second)
		defer cancel()
		if l.room.WHIP != "" {
			l.publisher, l.err = Publish(ctx, l.room.WHIP, s.target)
		}
		if l.err == nil {
			l.err = waitLive(ctx, s.target, l.room)
		}
		if l.err != nil {
			l.err = fmt.Errorf("conformance: start the shared publisher: %w", l.err)
		}
	})
	return l.err
}

// waitLive waits until the room accepts viewers. The publisher's first packets may
// arrive some time after its handshake.
func waitLive(ctx context.Context, target *Target, room Room) error {
	if room.WHEP == "" {
		return nil
	}
	client := target.newClient()
	defer client.CloseIdleConnections()
	retry := time.NewTicker(50 * time.Millisecond)
	defer retry.Stop()
	for {
		r, err := sendFollowing(ctx, client, Request{Method: http.MethodPost, URL: room.WHEP, Type: typeSDP, Body: playOffer()}, target.Token)
		switch {
		case err != nil:
			return fmt.Errorf("conformance: probe for a live publisher: %w", err)
		case r.Status != http.StatusConflict && r.Status != http.StatusNotFound:
			if r.Location() != "" {
				_, err = send(ctx, client, Request{Method: http.MethodDelete, URL: r.Location()}, target.Token)
			}
			return err // other error statuses are left to the checks
		}
		select {
		case <-retry.C:
		case <-ctx.Done():
			return fmt.Errorf("conformance: the publisher did not become live: %w; viewers got %v", ctx.Err(), r)
		}
	}
}

func (l *liveRoom) close() {
	l.once.Do(func() { l.err = errors.New("conformance: the suite has finished") })
	if l.publisher != nil {
		l.publisher.Close()
		l.publisher = nil
	}
}
