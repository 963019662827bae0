package cli

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

func TestRoomKeys(t *testing.T) {
	t.Parallel()
	rooms := roomsOf(t, gatewaytest.Start(t).URL())
	rooms("keys create demo").expect(t, 1, "permanent room")
	rooms("create demo").expect(t, 0)
	rooms("keys create demo").expect(t, 0, "sluicekey_demo_")
	key := decodeOutput[streamKeyView](t, rooms("keys create demo --name Stage --json"))
	rooms("keys ls demo").expect(t, 0, key.ID, "Stage")
	rooms("keys delete demo", key.ID).expect(t, 0, "was deleted")
	rooms("keys rm demo", key.ID).expect(t, 1, "no such stream key")
}
