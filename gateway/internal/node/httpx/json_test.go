package httpx_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

func TestDecodeJSONNamesTheFirstCharacter(t *testing.T) {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", nil)
	r.Header.Set("Content-Type", jsonbody.FormType)
	err := httpx.DecodeJSON(httptest.NewRecorder(), r, []byte("\ufeff\r\n // a comment\n{}"), &struct{}{})
	if err == nil || !strings.Contains(err.Error(), "begins with '/'") {
		t.Errorf("got %v, want an error that names the slash", err)
	}
}
