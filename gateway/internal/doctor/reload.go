package doctor

import "context"

// reloadWarning says why the node has not applied its changed configuration. It returns nothing if
// the token may not ask the node.
func (v *remoteCheck) reloadWarning(ctx context.Context) []Result {
	var node struct {
		ReloadError string `json:"reload_error"`
	}
	if err := v.getPage(ctx, v.node, "", &node); err != nil || node.ReloadError == "" {
		return nil // the other checks report a node that does not respond
	}
	return []Result{warning("correct the file and save it; sluice config check shows what is wrong",
		"the node could not reload its configuration, and keeps the previous one: %s", node.ReloadError)}
}
