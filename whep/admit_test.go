package whep_test

import (
	"net/http"
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/session"
)

func TestSlowReadersDoNotBlockAdmission(t *testing.T) {
	n := newNode(t)
	n.publish(t)
	offer, err := newViewer(t).pc.CreateOffer(nil)
	if err != nil {
		t.Fatal(err)
	}
	n.CheckSlowReaders(t, session.RoleViewer, offer.SDP, func(w http.ResponseWriter, r *http.Request) error {
		return n.endpoint.Post(w, r, session.Labels{Room: "demo"})
	})
}
