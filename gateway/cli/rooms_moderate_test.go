package cli

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

func TestModerateCommands(t *testing.T) {
	t.Parallel()
	n := gatewaytest.Start(t)
	rooms := roomsOf(t, n.URL())
	request := func(method, path, token, body string) *http.Response {
		r, _ := http.NewRequestWithContext(t.Context(), method, n.URL()+"/v1/rooms/demo/"+path, strings.NewReader(body))
		r.Header.Set("Authorization", "Bearer "+token)
		res, err := n.Client.Do(r)
		if err != nil {
			return &http.Response{Body: http.NoBody}
		}
		return res
	}
	// post returns the ticket or token of the response, if it has one.
	post := func(path, token, body string) (answer struct{ Ticket, Token string }, status int) {
		res := request("POST", path, token, body)
		defer res.Body.Close()
		_ = json.NewDecoder(res.Body).Decode(&answer)
		return answer, res.StatusCode
	}
	knock := func() (id string, token <-chan string) {
		waiting, _ := post("join", "none", `{"identity":"ann","name":"Ann Lee"}`)
		result := make(chan string, 1)
		go func() {
			for {
				if joined, status := post("join/wait", waiting.Ticket, ""); status != http.StatusNoContent {
					result <- joined.Token
					return
				}
			}
		}()
		var list struct{ Items []waitingView }
		gatewaytest.Eventually(t, "ann waits", func() bool {
			return json.Unmarshal([]byte(rooms("waiting list demo --json").stdout), &list) == nil && len(list.Items) == 1
		})
		return list.Items[0].ID, result
	}
	rooms("create demo --waiting-room").expect(t, 0)

	id, denied := knock()
	rooms("waiting list demo").expect(t, 0, id+"  ann", "Ann Lee")
	rooms("waiting admit demo").expect(t, statusNotRun, "either IDs or --all")
	rooms("waiting deny demo", id).expect(t, 0, "Ann Lee")
	rooms("waiting admit demo", id).expect(t, 1, "None of these people is waiting.")
	if token := <-denied; token != "" {
		t.Error("got a token after a denial")
	}
	_, admitted := knock()
	rooms("waiting admit demo --all").expect(t, 0, "Ann Lee")
	token := <-admitted

	stream := request("GET", `events?participant_key=0123456789abcdef&state={"hand":1}`, token, "")
	defer stream.Body.Close()
	id = decodeOutput[struct{ Items []participantView }](t, rooms("participants demo --json --token", token)).Items[0].Participant
	rooms("participants demo --token", token).expect(t, 0, id+"  ann       no      yes   Ann Lee")
	rooms("mute demo --except ann").expect(t, 0, "were muted")
	rooms("unmute demo --video").expect(t, 0, "were unmuted")
	rooms("remove demo", id).expect(t, 0, "was removed")
	rooms("remove demo", id).expect(t, 1, "participant")
	if _, status := post("messages", token, `{"text":"hello"}`); status != http.StatusForbidden {
		t.Errorf("a message after the removal: got %d, want 403", status)
	}
	rooms("end demo").expect(t, 0, "was ended")
	rooms("show demo").expect(t, 0)
}
