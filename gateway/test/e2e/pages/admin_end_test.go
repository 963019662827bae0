//go:build e2e && linux

package pages_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

func TestE2EAdminEndsOrDeletesARoom(t *testing.T) {
	s := harness.StartHLSShow(t, `"max_viewers":7`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	guest := harness.Page{Page: s.Browser.Open(s.URL+"/meet/show?name=Ann&auto=1&"+harness.TinyCamera+"#token=owner-key", gatewaytest.PageOptions{})}
	guest.WaitText("#state", "In the meeting")
	p := s.Watch("/admin#token=owner-key", gatewaytest.PageOptions{})
	p.Resize(360, 640)
	p.Click(".more-actions")
	p.Click(".end-room")
	p.SaveScreenshot("admin-end")
	p.Click("#sure-yes")
	guest.WaitText("#over-title", "The room was ended.")
	if room := s.Call("GET", "/v1/rooms/show", ""); !strings.Contains(room, `"max_viewers":7`) {
		t.Errorf("after End: got %s, want the room with its settings", room)
	}

	p.SaveScreenshot("admin-ended")
	p.Click(".more-actions")
	p.Click(".delete-room")
	p.SaveScreenshot("admin-delete")
	p.Click("#sure-yes")
	p.Until(`!q('[data-room=show]')`)
	if rooms := s.Call("GET", "/v1/rooms", ""); strings.Contains(rooms, "show") {
		t.Errorf("after Delete: got %s, want no room", rooms)
	}
	harness.CheckNoPageErrors(t, p.Page)
}
