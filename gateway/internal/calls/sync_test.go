package calls

import (
	"context"
	"testing"
	"testing/synctest"
)

type syncCounter struct {
	Registry
	syncs int
}

func (r *syncCounter) Sync(ctx context.Context) error {
	r.syncs++
	return r.Registry.Sync(ctx)
}

func TestOnlyRequestsWithoutAWriteSync(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := startCluster(t, 1, true).nodes[0]
		call, err := n.Place(t.Context(), Request{From: "ann", To: []string{"bob"}, Authorize: func(context.Context, []string) error { return nil }})
		if err != nil {
			t.Fatal(err)
		}
		cfg, registry := n.cfg, &syncCounter{Registry: n}
		cfg.Registry = registry
		s := New(cfg)
		for want, identity := range []string{"bob", "bob", "eve"} { // a change, no change, and a refusal
			_, err := s.act(t.Context(), call.ID, identity, func(r *record) error { return r.decline(identity) })
			if registry.syncs != want || (err != nil) != (identity == "eve") {
				t.Errorf("request %d: got %v and %d syncs in all, want %[1]d", want, err, registry.syncs)
			}
		}
	})
}
