package whip_test

import (
	"net/http"
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/session"
)

func TestSlowReadersDoNotBlockAdmission(t *testing.T) {
	n := newNode(t)
	offer, err := newPublisher(t).pc.CreateOffer(nil)
	if err != nil {
		t.Fatal(err)
	}
	n.CheckSlowReaders(t, session.RolePublisher, offer.SDP, func(w http.ResponseWriter, r *http.Request) error {
		return n.endpoint.Post(w, r, session.Labels{Room: "demo"})
	})
}
