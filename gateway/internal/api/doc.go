// Package api runs the request pipeline of the public HTTP API for the routes that it
// is given. A request passes through these stages in order:
//
//  1. Parse: aliases, request ID, CORS, names in the path, origin, credentials.
//  2. Route: Route.Location proxies a request whose resource is on another node.
//  3. Authenticate and authorize: Route.Auth.
//  4. Catch up with the leader as Route.Consistency requires, and repeat 2 and 3 if the
//     registry has changed.
//  5. Place: Route.Place chooses a node for an authorized request.
//  6. Handle: Route.Handler. For an offer it begins with admission.
//  7. Respond: an error becomes a problem document or a page; metrics and one log line.
//
// The folders below it hold the listeners and the routes. A handler decodes a request,
// calls one component and encodes the result.
package api
