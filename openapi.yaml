openapi: 3.1.0
info:
  title: Sluice
  summary: A WebRTC media gateway. WHIP in, WHEP out.
  description: |
    Errors are `application/problem+json` (RFC 9457); their `type` is the path of a page that explains the remedy. A request whose
    `Accept` prefers `text/html` to JSON gets the same status and text as a page. Every response has CORS headers and `X-Request-Id`.

    Room and publication names have 1 to 64 characters from `A-Z a-z 0-9 . _ -` and do not start with a dot. Any other name is
    refused with 404. One trailing slash in a path is ignored, but gets 400 on a route that deletes or ends something.

    A node without authentication ignores every `Authorization` header. Its routes that would require `admin`, `moderate` or
    `record` return 403 `origin-refused` to pages of other sites. Unless it runs with `--open`, every route returns 403 `proxy-refused` to a
    proxy's clients on other machines (docs/access.md). A 403 `insufficient-scope` names the missing
    grant.

    JSON bodies may be UTF-8, or UTF-16 with a byte order mark. Invalid characters and unpaired surrogates
    return 400. Besides `application/json`, a JSON body may be sent as `application/x-www-form-urlencoded` (`curl -d`), and under
    `/v1` also as `text/plain` or without a content type.

    Every `POST`, `PUT`, `PATCH` and `DELETE` under `/v1` returns 400 and changes nothing if its query is malformed, repeats a parameter, or has one that is not listed here.
    So does a `DELETE`, or `POST /v1/rooms/{room}/end`, with a body that it would ignore.
    An empty body or `{}` is accepted.
  version: "1"
  license:
    name: Apache-2.0
    identifier: Apache-2.0
servers:
  - url: /
security:
  - bearer: []
tags:
  - name: media
    description: WHIP (RFC 9725) and WHEP (draft-ietf-wish-whep-05, in the working group's text of 2026-10-11).
  - name: hls
    description: Low-latency HLS (docs/hls.md).
  - name: rooms
    description: The control API.
  - name: calls
    description: Presence and calls between identities (docs/meetings.md#ringing). All routes require the grant `call`, whose patterns name the identities that the bearer may call and see.
  - name: recordings
    description: Recording rooms to files (docs/recording.md).
  - name: storage
    description: Disk use and orphaned DVR video (docs/backup.md).
  - name: cluster
    description: Nodes and room placement (docs/cluster.md). Any node serves these routes. A standalone node is a cluster of one.
  - name: webhooks
    description: Delivery of room events to HTTP endpoints (docs/webhooks.md).
  - name: analytics
    description: How many watched, and how well (docs/analytics.md).
  - name: operation
    description: Health checks, documentation and web pages.
paths:
  /whip/{room}:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get: &probeWHIP
      tags: [media]
      summary: Probe the WHIP endpoint
      security: []
      responses: &probeWHIPResponses
        "204": { description: This is a WHIP endpoint. }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [media], summary: Same as GET, security: [], responses: *probeWHIPResponses }
    post: &postWHIP
      tags: [media]
      summary: Publish
      description: |
        Requires `publish` in the room. The publication name defaults to `main`. The first publication creates the room. The
        session ends on a DELETE of its `Location`, when DTLS closes, or after 30 s without packets from the publisher.

        An overloaded node returns 503 `overloaded` with `Retry-After`, without reading the offer. It refuses viewers before
        publishers.
      parameters:
        - &ticket { name: ticket, in: query, schema: { type: string }, description: The ticket from another node's 307 redirect. }
        - &publicationParam { name: publication, in: query, schema: { type: string }, description: "The publication, if the path names none. One that differs from the path's is refused." }
        - &region { name: region, in: query, schema: { type: string }, description: "The region that should serve the viewer or own the new room. Ignored if no node there has capacity." }
        - &moved { name: moved, in: query, schema: { type: string }, description: "From the URL of a `reconnect` event: analytics counts this session and the previous one as one. An invalid value is ignored." }
      requestBody: &offer
        required: true
        content:
          application/sdp:
            schema: { type: string, maxLength: 65536, description: An SDP offer. }
      responses: &created
        "201":
          description: The session was created. The body is the SDP answer with all candidates.
          headers:
            Location: { required: true, schema: { type: string, format: uri }, description: The session URL. Keep it secret. }
            ETag: { required: true, schema: { type: string }, description: "Identifies the ICE session, for `If-Match`." }
            Cache-Control: { schema: { type: string } }
            Sluice-Access: &access { schema: { type: string, const: public }, description: The viewer was admitted only because the room is public. }
            Sluice-Fallback: &fallback { schema: { type: string, const: hls }, description: "For an authorized viewer: the room also offers HLS." }
            Sluice-Latency: { schema: { type: string }, description: "For a viewer whose latency is not `auto`: that value and the jitter buffer target in milliseconds, as in `smooth;buffer=600`." }
            Sluice-Encryption: &encryption { schema: { type: string, const: sframe }, description: "For an authorized client: the room is end-to-end encrypted, and its frames need the key." }
            Link: { schema: { type: string }, description: "One line per ICE server (`rel=\"ice-server\"`) and per session extension (events, and layer selection for viewers)." }
          content:
            application/sdp:
              schema: { type: string }
        "307": &redirect
          description: |
            Another node serves the room. The URL has a single-use ticket that replaces the token and is valid for 30 s. Clients
            follow the redirect automatically.
          headers:
            Location: { required: true, schema: { type: string, format: uri } }
        default: { $ref: "#/components/responses/problem" }
    options: &optionsMedia
      tags: [media]
      summary: CORS preflight and ICE servers
      description: Lists the ICE servers if the token may use the endpoint and the request is not a preflight.
      security: [{}, { bearer: [] }]
      responses: &optionsResponses
        "200":
          description: The allowed methods and headers.
          headers:
            Access-Control-Allow-Origin: { required: true, schema: { type: string } }
            Access-Control-Allow-Methods: { required: true, schema: { type: string } }
            Accept-Post: { schema: { type: string } }
            Link: { schema: { type: string }, description: "One line per ICE server, as in the 201." }
        default: { $ref: "#/components/responses/problem" }
  /whip/{room}/{publication}:
    parameters: [{ $ref: "#/components/parameters/room" }, { $ref: "#/components/parameters/publication" }]
    get: *probeWHIP
    head: { tags: [media], summary: Same as GET, security: [], responses: *probeWHIPResponses }
    post: *postWHIP
    options: *optionsMedia
  /whep/{room}:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get: &probeWHEP
      tags: [media]
      summary: Probe the WHEP endpoint
      security: []
      responses: &probeWHEPResponses
        "200":
          description: This is a WHEP endpoint. The body is empty, with the content type `application/sdp`.
          headers:
            Link: { required: true, schema: { type: string }, description: '`<urn:ietf:params:whep>; rel="profile"`' }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [media], summary: Same as GET, security: [], responses: *probeWHEPResponses }
    post: &postWHEP
      tags: [media]
      summary: Play
      description: |
        Requires `subscribe` in the room, or no token if the room is public. Without a publication name, plays the room's program feed.
        While the room has a `program`, a publication that is neither on air nor the mix requires a token. An anonymous session
        ends with `token-revoked` when its publication is cut away.

        If nothing is live, returns 409 with `Retry-After`. So does a room whose selected `program` is not live; the
        problem's `publications` then names the live ones. A room with `wait` returns 201 instead and starts the media when it becomes
        available. An overloaded node returns 503 with `Retry-After`. So does one whose outgoing link has no capacity for the stream
        (`--max-egress`), unless another node can take the viewer.

        A well-formed offer that cannot be served (no common codec, wrong direction, not bundled) returns 422. With
        `Prefer: whep-counter-offer` or `--whep-counter-offer` it returns 406 and a counter-offer; PATCH the answer to the session
        URL. With `--whep-legacy-server-offer`, an empty POST returns 201 and an offer.

        An offer may have CRLF or LF, a byte order mark, any letter case, and no `o=`, `s=`, `c=` or `t=` line. It may have 64 KiB, 32
        sections, 64 formats and 512 lines in a section, and 4 KiB in a line. It must not be `ice-lite`. A viewer gets the closest H264 or
        H265 profile that it offers. For VP9 and AV1 the profile must match, unless the codec has no `fmtp` line.

        With `budget`, an invalid value of a parameter that is listed below `budget` returns 400. Without `budget`, such a value is ignored,
        because a client may use these names for its own purposes.
      security: [{}, { bearer: [] }]
      parameters:
        - *ticket
        - *publicationParam
        - *region
        - *moved
        - { name: resume, in: query, schema: { type: string }, description: "From the URL of a `reconnect` event: the session starts on the previous one's layer. An invalid value is ignored." }
        - { name: budget, in: query, schema: { type: string, pattern: "^[A-Za-z0-9_-]{16,64}$" }, description: "A random secret. Up to 64 sessions of one identity and room with the same value share one bandwidth estimate." }
        - { name: priority, in: query, schema: { type: integer, minimum: 0, maximum: 9 }, description: The rank of the video within its budget; higher comes first. }
        - { name: audio, in: query, schema: { type: boolean }, description: "`false` starts with the audio paused." }
        - { name: video, in: query, schema: { type: boolean }, description: "`false` starts with the video paused." }
        - { name: maxWidth, in: query, schema: { type: integer, minimum: 0, maximum: 65535 }, description: The initial size hint. }
        - { name: maxHeight, in: query, schema: { type: integer, minimum: 0, maximum: 65535 }, description: The initial size hint. }
        - { name: latency, in: query, schema: { type: string }, description: "`auto`, `lowest` or `smooth` replaces the room's `latency`. Any other value is ignored." }
        - { name: preview, in: query, schema: { type: string }, description: "With `true` and a token that has `admin`, the session is left out of the counts of viewers and of analytics. The admin page uses it." }
        - { name: follow, in: query, schema: { type: string, enum: [speakers] }, description: "The session carries the audio of one of the loudest publications. Requires `budget`, and a URL without a publication. Anonymous viewers of a public room get 401." }
        - { name: except, in: query, schema: { type: string }, description: "With `follow`: up to 8 publications to leave out, separated by commas." }
        - { name: Prefer, in: header, schema: { type: string }, description: "`whep-counter-offer` if the client can handle a 406." }
      requestBody: *offer
      responses:
        <<: *created
        "406":
          description: A counter-offer, valid until the time in the content type's `valid-until` parameter.
          headers:
            Location: { required: true, schema: { type: string, format: uri }, description: The URL of the pending session. }
            ETag: { required: true, schema: { type: string } }
            Link: { schema: { type: string }, description: As in the 201. }
            Preference-Applied: { schema: { type: string } }
          content:
            application/sdp:
              schema: { type: string }
    options: *optionsMedia
  /whep/{room}/{publication}:
    parameters: [{ $ref: "#/components/parameters/room" }, { $ref: "#/components/parameters/publication" }]
    get: *probeWHEP
    head: { tags: [media], summary: Same as GET, security: [], responses: *probeWHEPResponses }
    post: *postWHEP
    options: *optionsMedia
  /s/{session}:
    parameters: [{ $ref: "#/components/parameters/session" }]
    get:
      tags: [media]
      summary: Check that a session exists
      security: [{}, { bearer: [] }]
      responses: &sessionProbe
        "204": { description: The session exists. }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [media], summary: Same as GET, security: [{}, { bearer: [] }], responses: *sessionProbe }
    patch:
      tags: [media]
      summary: Trickle ICE or ICE restart
      description: "The session URL is a capability: by default no token is required, but a wrong token is refused."
      security: [{}, { bearer: [] }]
      parameters:
        - { name: If-Match, in: header, example: "*", schema: { type: string }, description: "The ETag of the 201 or of the last restart, or `*`. If missing, returns 428." }
      requestBody:
        required: true
        content:
          application/trickle-ice-sdpfrag:
            schema: { type: string, maxLength: 65536 }
          application/sdp:
            schema: { type: string, maxLength: 65536, description: The answer to the node's offer. It must precede any other PATCH. In a viewer's session that expects none it gets 422. }
      responses:
        "200":
          description: ICE was restarted. The body has the node's new credentials and candidates.
          headers:
            ETag: { required: true, schema: { type: string } }
          content:
            application/trickle-ice-sdpfrag:
              schema: { type: string }
        "204": { description: The candidates or the answer were accepted. }
        default: { $ref: "#/components/responses/problem" }
    delete:
      tags: [media]
      summary: End the session
      security: [{}, { bearer: [] }]
      responses:
        "200": { description: "The session has ended, now or recently." }
        default: { $ref: "#/components/responses/problem" }
    options: &options
      tags: [media]
      summary: CORS preflight
      security: []
      responses: *optionsResponses
  /s/{session}/events:
    parameters: [{ $ref: "#/components/parameters/session" }]
    get:
      tags: [media]
      summary: Stream all events of a session
      description: |
        Streams every event type without a preceding POST. The 201 links to this URL with the relation
        `urn:ietf:params:whep:ext:core:server-sent-events` for a viewer and `https://github.com/sluicemedia/sluice#session-events`
        for a publisher.
      security: [{}, { bearer: [] }]
      parameters: &lastEventID
        - { name: Last-Event-ID, in: header, schema: { type: string }, description: Resume after this event. }
      responses: &sessionEvents
        "200": &eventStream
          description: |
            Server-sent events. A viewer receives `active` and `inactive` when the publication starts and stops, `layers`,
            `viewercount` (approximate) and `reconnect`. If the publication is live, the stream starts with `active`. The
            unadvertised event `layer` has the session's `layer` object and is sent whenever that may have changed. A publisher
            receives `reconnect` and `demand`, which has the `rid` of the best layer that any viewer needs, or null. Up to 64
            events are queued. A new reader replaces the current one.

            On `reconnect`, open a session at the event's `url` (default: the original endpoint), and end the old session once
            media flows in the new one. `rtp_offset` and `audio_rtp_offset` are the old session's video and audio timestamps minus
            the publisher's, modulo 2^32. A new session's offsets are 0 unless its `status` reports others. A player can use the
            offsets to match the frames of both sessions.
          content:
            text/event-stream:
              schema: { type: string }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [media], summary: Same as GET, security: [{}, { bearer: [] }], parameters: *lastEventID, responses: *sessionEvents }
    post:
      tags: [media]
      summary: Create a stream of selected events
      security: [{}, { bearer: [] }]
      requestBody:
        description: The event types to receive. Without a body, all types.
        content:
          application/json:
            schema: { type: array, minItems: 1, items: { type: string }, example: [active, inactive] }
      responses:
        "201":
          description: The stream was created and is queueing events.
          headers:
            Location: { required: true, schema: { type: string, format: uri }, description: The stream URL. Keep it secret. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /s/{session}/layer:
    parameters: [{ $ref: "#/components/parameters/session" }]
    post:
      tags: [media]
      summary: Select a viewer's video layer
      description: |
        By default, a viewer of a simulcast or transcoded publication receives the best layer that its connection can carry. This request
        selects a layer or limits the choice; an object without constraints restores automatic selection. The switch happens at
        the layer's next keyframe. If none arrives within two keyframe intervals, or the layer stops, the node selects again and
        sends a `layers` event. The 201 links to this URL with the relation `urn:ietf:params:whep:ext:core:layer`.

        `publication`, `audio`, `video`, `priority` and `except` change what the session carries, and stay in effect until they are sent
        again. A request that has only these keeps the selection. One that resumes audio or video gets 503 and changes nothing if the
        node's outgoing link has no capacity for it.

        A selection that matches no layer gets 422. Changing `publication` keeps only the size hint, and gets 409 `not-live` unless that
        publication is live or the room has `wait`. `$session/status` then shows the new publication, whereas `session.*` events keep the initial one.
      security: [{}, { bearer: [] }]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                mediaId: { type: string, description: "Zero-based index of the offer's media section. Default: the video being played." }
                rid: { type: string, description: "From the `layers` event, or `source` for the best layer that the publisher sends." }
                encodingId: { type: string, description: The name of `rid` in older drafts. }
                spatialLayerId: { type: integer, minimum: 0, description: "Spatial layer of scalable video. Default: the highest." }
                temporalLayerId: { type: integer, minimum: 0, description: "Temporal layer of scalable video. Default: the highest." }
                maxSpatialLayerId: { type: integer, minimum: 0, description: "The highest spatial layer to forward, counted from 0. Unlike with `spatialLayerId`, the video need not have that layer." }
                maxTemporalLayerId: { type: integer, minimum: 0, description: "Like `maxSpatialLayerId`, for temporal layers. VP8 is limited to its base layer unless the value includes all layers." }
                maxWidth: { type: integer, minimum: 0, description: "Limits the choice to layers of at most this width, in pixels. 0: no limit. A layer of unknown size always matches." }
                maxHeight: { type: integer, minimum: 0, description: "Like `maxWidth`, for the height." }
                publication: { $ref: "#/components/schemas/name", description: "Switches the session to this publication. Not allowed with `follow=speakers`." }
                audio: { type: boolean, description: "`false` pauses the audio." }
                video: { type: boolean, description: "`false` pauses the video." }
                priority: { type: integer, minimum: 0, maximum: 9, description: The rank of the video within its budget; higher comes first. }
                except: { type: array, maxItems: 8, items: { $ref: "#/components/schemas/name" }, description: The publications that a session with `follow=speakers` does not play. }
              example: { mediaId: "1", rid: l }
      responses:
        "200":
          description: 'The request was accepted. If it has `publication`, the body is JSON such as `{"after":2914031}`, with the RTP timestamp of the last video from before the change, or null.'
        default: { $ref: "#/components/responses/problem" }
    delete:
      tags: [media]
      summary: Restore automatic layer selection
      security: [{}, { bearer: [] }]
      responses:
        "200": { description: The selection was accepted. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /s/{session}/events/{stream}:
    parameters:
      - { $ref: "#/components/parameters/session" }
      - { name: stream, in: path, required: true, schema: { type: string } }
    get:
      tags: [media]
      summary: Read an event stream
      description: Requires no token, because an EventSource cannot send one. The stream ends with the session.
      security: [{}, { bearer: [] }]
      parameters: *lastEventID
      responses: &openedEvents
        "200": *eventStream
        "204": { description: The session was lost with its node. This status stops an EventSource from reconnecting. }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [media], summary: Same as GET, security: [{}, { bearer: [] }], parameters: *lastEventID, responses: *openedEvents }
    delete:
      tags: [media]
      summary: Close an event stream
      security: [{}, { bearer: [] }]
      responses:
        "200": { description: The stream was closed and its queued events were discarded. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /s/{session}/refresh:
    parameters: [{ $ref: "#/components/parameters/session" }]
    post:
      tags: [media]
      summary: Refresh the session's token
      description: |
        A session ends when its token expires. To extend it, send a newer token in `Authorization`, with the same identity and the
        session's grant in the room. Media is not interrupted. No body is required.
      responses:
        "200":
          description: The session uses the new token.
          content:
            application/json:
              schema:
                type: object
                required: [expires]
                properties:
                  expires:
                    description: When the session ends unless it is refreshed again; null if the token does not expire.
                    oneOf: [{ $ref: "#/components/schemas/time" }, { type: "null" }]
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /s/{session}/stats:
    parameters: [{ $ref: "#/components/parameters/session" }]
    post:
      tags: [media]
      summary: Report a WHEP player's quality
      description: |
        For analytics (docs/clients.md#player-reports). A node that wants reports links to this URL in its 201, with the relation
        `https://github.com/sluicemedia/sluice#player-reports`. A session may send one report a second, with bursts of 5.
      security: [{}, { bearer: [] }]
      requestBody:
        content:
          application/json:
            schema: { $ref: "#/components/schemas/playerReport" }
            example: { first_frame_ms: 310, played_ms: 15000, freezes: 1, freeze_ms: 420, width: 1280, height: 720, device: desktop }
      responses: &receipt
        "200":
          description: The report was accepted.
          content:
            application/json:
              schema:
                type: object
                required: [interval_ms]
                properties:
                  interval_ms: { type: integer, description: The time until the next report. 0 asks for no more reports. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /s/{session}/status:
    parameters: [{ $ref: "#/components/parameters/session" }]
    get:
      tags: [media]
      summary: Show the session's status and diagnosis
      description: Like the session URL, this URL is a capability. For a minute after the session ends, it reports the cause.
      security: [{}, { bearer: [] }]
      responses: &statusResponses
        "200":
          description: The session.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/session"
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [media], summary: Same as GET, security: [{}, { bearer: [] }], responses: *statusResponses }
    options: *options
  /hls/{room}/index.m3u8:
    parameters:
      - { $ref: "#/components/parameters/room" }
      - &hlsKey { name: key, in: query, schema: { type: string }, description: "Replaces the token. It comes from `GET /v1/rooms/{room}/hls`, or from a URL in a playlist." }
      - &hlsPlayer { name: player, in: query, schema: { type: string }, description: "`vlc` selects the playlists for VLC, as its `User-Agent` does. Other values are ignored." }
    get:
      tags: [hls]
      summary: Play a room as HLS
      description: |
        The multivariant playlist of a room with `hls`, on any node (docs/hls.md). Requires `subscribe`, a `key` or a public room. A locked
        room also requires `moderate`. The first request starts packaging and waits until the stream is playable.
      responses: &hlsIndex
        "200": { description: The playlist. In a private room its URLs carry a key., content: { application/vnd.apple.mpegurl: {} } }
        "206": { description: The requested range., content: { application/vnd.apple.mpegurl: {}, multipart/byteranges: {} } }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [hls], summary: Same as GET, responses: *hlsIndex }
    options: *options
  /hls/{room}/{generation}/{file}:
    parameters:
      - { $ref: "#/components/parameters/room" }
      - { name: generation, in: path, required: true, schema: { type: string }, description: From a playlist. }
      - { name: file, in: path, required: true, schema: { type: string }, description: From a playlist. }
      - *hlsKey
      - *hlsPlayer
      - { name: _HLS_msn, in: query, schema: { type: integer, minimum: 0 }, description: "Waits until the playlist has this segment, for up to three target durations; then 503 `hls-stalled`. More than two segments ahead gets 400." }
      - { name: _HLS_part, in: query, schema: { type: integer, minimum: 0, maximum: 255 }, description: Waits for this part of that segment. }
    get:
      tags: [hls]
      summary: Get an HLS media playlist or its media
      description: A playlist requires the same access as `index.m3u8`. Media requires none, because its names cannot be guessed.
      responses: &hlsFile
        "200": { description: The file., content: { application/vnd.apple.mpegurl: {}, video/mp4: {} } }
        "206": { description: The requested range., content: { application/vnd.apple.mpegurl: {}, video/mp4: {}, multipart/byteranges: {} } }
        "302": { description: The HLS stream has restarted under a new `generation`. `Location` has the current playlist. }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [hls], summary: Same as GET, responses: *hlsFile }
    options: *options
  /v1/rooms/{room}/hls:
    parameters:
      - { $ref: "#/components/parameters/room" }
      - { name: ttl, in: query, schema: { type: integer, minimum: 1, maximum: 86400, default: 86400 }, description: The longest validity in seconds. }
      - { name: record, in: query, schema: { type: string, enum: ["0", "1", "false", "true"] }, description: "`true` gives `dvr_url` a key, even in a public room, for all DVR video that the token may see, also by its grant `record`. Do not give that URL to viewers." }
    get:
      tags: [hls]
      summary: Get an HLS URL that needs no token
      description: |
        For players that cannot send a header. Requires the same access as `index.m3u8`, but takes no key. The URL expires and is revoked
        with the client's token.
      responses: &hlsURL
        "200":
          description: The URL of the multivariant playlist.
          content:
            application/json:
              schema:
                type: object
                required: [url, expires]
                properties:
                  url: { type: string, description: "The multivariant playlist, with a key in its query unless the room is public." }
                  expires: { type: [string, "null"], format: date-time, description: "Null in a public room, whose URL has no key." }
                  dvr_url: { type: string, description: "Only in a room with `dvr`: the DVR playlist. Without `record`, it has the same key as `url`, or none, and so plays only what viewers may see." }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [hls], summary: Same as GET, responses: *hlsURL }
    options: *options
  /v1/rooms/{room}/dvr:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get:
      tags: [hls]
      summary: List a room's DVR video
      description: |
        Lists the continuous ranges of DVR video that the client may see (docs/rewind.md). A room without `dvr` returns 404 `dvr-off`. Requires the same access as
        `/hls/{room}/index.m3u8`, or `record` with `subscribe`.
      parameters: &dvrListParameters
        - *hlsKey
        - &dvrFrom { name: from, in: query, schema: { type: string }, description: "A time such as `2030-01-31T18:00:00Z`, a date, Unix seconds, an age such as `5m`, or `now`." }
        - &dvrTo { name: to, in: query, schema: { type: string }, description: "Like `from`. A date stands for its end." }
        - { name: limit, in: query, schema: { type: integer, minimum: 1, maximum: 1000, default: 200 } }
        - { name: cursor, in: query, schema: { type: string }, description: The previous page's `next`. }
      responses: &dvrList
        "200":
          description: One page of the continuous ranges between `from` and `to`, oldest first.
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, next, now, keep, unreachable]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/span" } }
                  next: { $ref: "#/components/schemas/next" }
                  now: { $ref: "#/components/schemas/time", description: The node's time when it responded. }
                  keep: { type: integer, description: "The room's `dvr.keep`: the age in seconds at which video expires." }
                  unreachable: { type: array, items: { type: string }, description: "The nodes that did not respond, including former members, and `(store)` for the object store. Their video may be missing from the list." }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [hls], summary: Same as GET, parameters: *dvrListParameters, responses: *dvrList }
    delete:
      tags: [hls]
      summary: Erase a room's DVR video
      description: Requires `record`. Erases everything before `to`, including the segment that contains that time. Running downloads of that video end, and live HLS restarts if it still serves video from before `to`.
      parameters:
        - { name: to, in: query, schema: { type: string }, description: "As for GET, a time without a zone is UTC, but a date stands for its start. A time more than a day ahead is refused. Default, and at most: now, which includes all video that has been received." }
      responses:
        "204":
          description: The video is no longer served.
          headers:
            Sluice-Erased-To: { schema: { type: string }, description: "The time that the node used for `to`, in RFC 3339 and UTC." }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/dvr/adopt:
    parameters: [{ $ref: "#/components/parameters/room" }]
    post:
      tags: [storage]
      summary: Adopt a room's orphans
      description: |
        Requires `admin` on all rooms. Adds orphans to the room: DVR video that is stored under the room's name, but that the registry does not know. Only tokens with `record` can see that video. Turns on `hls` and
        `dvr`, and raises `dvr.keep` to the longest value with which that video was written. 404 `not-found` if there is none.
      responses: &orphans
        "200":
          description: The orphans that were found.
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [bytes, from, to, unreachable]
                properties:
                  bytes: { type: integer, description: The total size of the orphans. }
                  from: { $ref: "#/components/schemas/time", description: The time of their oldest video. }
                  to: { $ref: "#/components/schemas/time", description: The end of their newest file. }
                  keep: { type: integer, description: "The room's `dvr.keep` after an adoption." }
                  unreachable: { type: array, items: { type: string }, description: The nodes that did not respond and may hold more orphans. Repeat the request when they are back. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/dvr/orphans:
    parameters: [{ $ref: "#/components/parameters/room" }]
    delete:
      tags: [storage]
      summary: Erase a room's orphans
      description: |
        Requires `admin` on all rooms. The room need not exist. Any parameter is refused. 404 `not-found` if there are no orphans, and
        409 `store-foreign` if another installation may have written them.
      responses: *orphans
    options: *options
  /v1/storage:
    get:
      tags: [storage]
      summary: Show disk use and stored video
      description: |
        Requires `admin`, and lists those of the token's rooms that have stored video, including deleted rooms. `nodes` and `store` are empty
        without `admin` on all rooms. The figures of a large store may be 15 minutes old.
      parameters: &storageParameters
        - { name: limit, in: query, schema: { type: integer, minimum: 1, maximum: 1000, default: 200 } }
        - { name: cursor, in: query, schema: { type: string }, description: The previous page's `next`. }
      responses: &storage
        "200":
          description: One page of the rooms, by name.
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, next, nodes, store, unreachable]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/roomStorage" } }
                  next: { $ref: "#/components/schemas/next" }
                  nodes: { type: array, items: { $ref: "#/components/schemas/nodeStorage" }, description: The disks of each node. Empty unless the client has `admin` on all rooms. }
                  store:
                    type: [object, "null"]
                    description: "`null` without `--dvr-store`, or if that cannot be listed."
                    additionalProperties: false
                    required: [foreign]
                    properties:
                      foreign: { type: boolean, description: Another installation may have written the orphans in the store. }
                  unreachable: { type: array, items: { type: string }, description: "The nodes that did not respond, and `(store)` for an object store. Their video is not counted." }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [storage], summary: Same as GET, parameters: *storageParameters, responses: *storage }
    options: *options
  /v1/storage/adopt:
    post:
      tags: [storage]
      summary: Adopt the prefix of the DVR store
      description: Requires `admin` on all rooms. Declares that no other installation uses the prefix of `--dvr-store`. 404 `not-found` without a store.
      responses:
        "204": { description: "The orphans in the store now expire, and can be erased." }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /dvr/{room}/index.m3u8:
    parameters: [{ $ref: "#/components/parameters/room" }, *hlsKey, *hlsPlayer, *dvrFrom, *dvrTo]
    get:
      tags: [hls]
      summary: Play a room's DVR video
      description: |
        The multivariant playlist of up to 12 hours of the first continuous range between `from` and `to`. Without these parameters, it has the last 12 hours of
        the latest continuous range. The playlist grows while that range is being recorded, unless `to` has passed. Requires the same access as `GET /v1/rooms/{room}/dvr`.
      responses: *hlsIndex
    head: { tags: [hls], summary: Same as GET, responses: *hlsIndex }
    options: *options
  /dvr/{room}/clip.mp4:
    parameters: [{ $ref: "#/components/parameters/room" }, *hlsKey, *dvrFrom, *dvrTo]
    get:
      tags: [hls]
      summary: Download a clip
      description: |
        The best rendition between `from` and `to`, from the keyframe before `from` up to any change of codec. Gaps between continuous ranges are left out. It needs both times, at most 10 minutes
        apart, or 6 hours with `record`. Requires the same access as `GET /v1/rooms/{room}/dvr`.
        With fixed times, a clip that no longer grows has an `ETag` and serves one byte range for each request. A running download ends when its client loses access, but not when its token expires.

        Send the `ETag` in `If-Range`, because it changes with the content, as when the beginning expires. `Sluice-Range` has the actual
        times. A range that is empty, expired, erased or hidden from the client gets 404, and one that is too long 400. If a node or the
        store that may hold a part of it is down, the response is 503 `node-unreachable` or `store-unavailable`.
      responses: &dvrClip
        "200":
          description: The file, with its index first.
          headers:
            Sluice-Range: { schema: { type: string }, description: "The actual start and end, such as `2030-01-31T18:00:00.000Z/2030-01-31T18:01:00.000Z`." }
            Sluice-Rest: { schema: { type: string }, description: "Only if the file stops early, as at a change of codec or tracks: `from` and `to` for the next file, in the same form. The file's name then ends in `-partial.mp4`." }
          content: { video/mp4: {} }
        "206": { description: The requested range., content: { video/mp4: {} } }
        "304": { description: The clip matches `If-None-Match`. }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [hls], summary: Same as GET, responses: *dvrClip }
    options: *options
  /dvr/{room}/{key}/{generation}/{file}:
    parameters:
      - { $ref: "#/components/parameters/room" }
      - { name: key, in: path, required: true, schema: { type: string }, description: "From a playlist: a key, or `-` for none." }
      - { name: generation, in: path, required: true, schema: { type: string }, description: From a playlist. }
      - { name: file, in: path, required: true, schema: { type: string }, description: From a playlist. }
      - *hlsPlayer
      - *dvrFrom
      - *dvrTo
      - { name: target, in: query, schema: { type: integer, minimum: 0, maximum: 60 }, description: "From a playlist: the longest segment, in seconds." }
    get:
      tags: [hls]
      summary: Get a media playlist of a room's DVR video, or its media
      description: Requires the same access as `GET /v1/rooms/{room}/dvr`, also for media.
      responses: &dvrFile
        "200": { description: The file., content: { application/vnd.apple.mpegurl: {}, video/mp4: {} } }
        "206": { description: The requested range., content: { application/vnd.apple.mpegurl: {}, video/mp4: {}, multipart/byteranges: {} } }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [hls], summary: Same as GET, responses: *dvrFile }
    options: *options
  /v1/rooms/{room}/hls/stats:
    parameters: [{ $ref: "#/components/parameters/room" }, *hlsKey]
    post:
      tags: [hls]
      summary: Report an HLS player's quality
      description: |
        Requires the same access as `index.m3u8`. For analytics, the first report with a value of `player` starts a viewer's session,
        which ends with `final` or 45 seconds after its last report. The errors are `hls-off`, and 429 beyond the limits of `playerReport`.
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/playerReport" }
            example: { player: 6f1c0a52d3b94e7a8c21, first_frame_ms: 900, played_ms: 0, width: 1280, height: 720, device: tv }
      responses: *receipt
    options: *options
  /v1/streams:
    get:
      tags: [rooms]
      summary: List the public streams
      description: Lists the rooms with `listed` that anyone can play, live or not. The result may be a second old, or older while another request refreshes it. A node without a quorum may still list a room that was made private.
      security: []
      parameters: &streamsPage
        - { name: limit, in: query, schema: { type: integer, minimum: 1, maximum: 1000, default: 200 } }
        - { name: cursor, in: query, schema: { type: string }, description: The previous page's `next`. }
      responses: &streamsResponses
        "200":
          description: One page, sorted by name.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/roomInfo" } }
                  next: { $ref: "#/components/schemas/next" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, security: [], parameters: *streamsPage, responses: *streamsResponses }
    options: *options
  /v1/rooms/{room}/info:
    parameters: [{ $ref: "#/components/parameters/room" }, *hlsKey]
    get:
      tags: [rooms]
      summary: Describe a room to a viewer
      description: Requires the same access as `index.m3u8`, even if HLS is off, or a token that may open a session in the room. A room that does not exist is described as not live. Caches may keep the response for 2 s, only if anyone can play the room.
      parameters:
        - { name: publication, in: query, schema: { $ref: "#/components/schemas/name" }, description: "The publication that `faults` describes. Default: the program feed." }
      responses: &roomInfoResponses
        "200":
          description: What a player shows about the room.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/roomInfo" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, responses: *roomInfoResponses }
    options: *options
  /v1/me:
    get:
      tags: [rooms]
      summary: Show the client's identity and grants
      description: Requires any valid token. The grant `all` is expanded. Without authentication, every client has every grant.
      parameters:
        - { name: room, in: query, schema: { $ref: "#/components/schemas/name" }, description: "Show the grants in this room. Default: the grants that the client has in at least one room." }
      responses: &callerResponses
        "200":
          description: The client.
          content:
            application/json:
              schema:
                type: object
                required: [authentication, identity, name, grants]
                properties:
                  authentication: { type: boolean, description: Whether the node requires tokens. }
                  identity: { type: string, description: The identity that the client's token supplies; empty if there is none. }
                  name: { type: string, description: The display name; empty if there is none. }
                  grants: { type: array, items: { type: string } }
                  ffmpeg: { type: boolean, description: "Whether the node that responds has ffmpeg, which AAC and B-frames need." }
                  rtmp: { type: string, description: "The node's RTMP or RTMPS URL, without a room. Absent if it has none." }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, responses: *callerResponses }
    options: *options
  /v1/me/events:
    get:
      tags: [calls]
      summary: Stream the client's calls, and be online
      description: |
        The token's identity is online while the stream is open. It is served as server-sent events, or as a WebSocket on upgrade,
        where a browser sends its token as a subprotocol: `["sluice.events", "bearer." + token]`. The first event is a `snapshot`,
        followed by `call.ringing` for each call that rings for the identity. The stream does not resume. `recording.available`
        announces a shared recording, and `recordings` in the snapshot has the newest 20.

        A WebSocket client may send `{"type":"ping"}`. The close code is 1001 when the node stops, 1008 when the token is no
        longer valid or the client sends too much, and 1013 when it reads too slowly.

        After a reconnect, replace your state with the snapshot: a call that it lacks is over. To replace a token without appearing
        offline, open the new stream before you close the old one. A client that loses its network goes offline within 16 s. Behind a
        reverse proxy that needs a WebSocket, because server-sent events test only the connection to the proxy. An identity may have 16 streams on a node.
      parameters: &personalEventsParameters
        - { name: watch, in: query, schema: { type: string }, description: "Up to 100 identities, separated by commas, whose presence the stream reports." }
      responses: &personalEventsResponses
        "101": { description: "A WebSocket (HTTP/1.1 only)." }
        "200":
          description: An event stream. It lasts until the token is no longer valid, the node stops or the client disconnects.
          content:
            text/event-stream:
              schema: { $ref: "#/components/schemas/personalEvent" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [calls], summary: Same as GET, parameters: *personalEventsParameters, responses: *personalEventsResponses }
    options: *options
  /v1/me/recordings:
    get:
      tags: [recordings]
      summary: List the recordings shared with the client in the last 7 days, newest first
      description: |
        Requires a JWT or an auth webhook token that names a user; static keys and room tokens get 403 `identity-required`. A token that has grants only for other rooms does not see a room's recordings, unless it has `call` on `*` or the room belongs to a call. A recording is listed from when it can be
        played until 7 days after its end. The list omits rooms in which the token is revoked.
      parameters: &sharedRecordingsParameters
        - { name: limit, in: query, schema: { type: integer, minimum: 1, maximum: 1000, default: 200 } }
        - { name: cursor, in: query, schema: { type: string }, description: The previous page's `next`. }
      responses: &sharedRecordingsResponses
        "200":
          description: One page.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/sharedRecording" } }
                  next: { $ref: "#/components/schemas/next" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [recordings], summary: Same as GET, parameters: *sharedRecordingsParameters, responses: *sharedRecordingsResponses }
    options: *options
  /v1/me/recordings/{recording}:
    parameters: [{ $ref: "#/components/parameters/recording" }]
    get:
      tags: [recordings]
      summary: Show a shared recording, with signed URLs
      description: |
        Requires a JWT or an auth webhook token that names a user; static keys and room tokens get 403 `identity-required`. A token that has grants only for other rooms does not see a room's recordings, unless it has `call` on `*` or the room belongs to a call. It works as long as the recording exists.
        Returns 404 if the recording is not shared with the user.
      responses: &sharedRecordingResponses
        "200":
          description: The recording, with `parts` and, once it is ready, `composite`.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/sharedRecording" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [recordings], summary: Same as GET, responses: *sharedRecordingResponses }
    options: *options
  /v1/presence:
    get:
      tags: [calls]
      summary: Show who is online
      description: An identity that the auth webhook hides from the client appears offline. The token need not name a user.
      parameters: &presenceParameters
        - { name: identities, in: query, required: true, example: bob, schema: { type: string }, description: "1 to 100 identities, separated by commas." }
      responses: &presenceResponses
        "200":
          description: One item for each identity, in the order of the query.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items:
                    type: array
                    items:
                      type: object
                      required: [identity, online]
                      properties:
                        identity: { type: string }
                        online: { type: boolean, description: Whether the identity has a `/v1/me/events` stream open on any node. }
                  next: { $ref: "#/components/schemas/next" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [calls], summary: Same as GET, parameters: *presenceParameters, responses: *presenceResponses }
    options: *options
  /v1/calls:
    get:
      tags: [calls]
      summary: List the client's ringing and accepted calls
      responses: &callsResponses
        "200":
          description: All of them, oldest first.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/call" } }
                  next: { $ref: "#/components/schemas/next" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [calls], summary: Same as GET, responses: *callsResponses }
    post:
      tags: [calls]
      summary: Place a call
      description: |
        Rings all devices of the callees. The state is `unavailable` if none of them is online and no webhook receives
        `call.ringing`. If the only callee is ringing the caller, and no one else, that call is accepted and returned instead.

        The auth webhook can refuse the call with 403 `call-refused`. Too many calls of one caller, or to one callee, get 429
        `too-many-calls`.
      parameters:
        - { name: Idempotency-Key, in: header, schema: { type: string, minLength: 1, maxLength: 257 }, description: "A unique key, such as a UUID." }
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [to]
              properties:
                to: { type: array, minItems: 1, maxItems: 32, items: { type: string, minLength: 1, maxLength: 128 }, description: The identities to ring. }
                timeout_ms: { type: integer, minimum: 1000, maximum: 120000, default: 30000, description: How long to ring. }
                direct: { type: string, enum: ["off", auto], default: "off", description: "With `auto`, the parties' browsers may connect to each other." }
                data: { type: object, description: Passed to the callees; at most 1 KiB. }
            example: { to: [bob] }
      responses:
        "201":
          description: The call.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/call" }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/calls/{call}:
    parameters: &callPath [{ name: call, in: path, required: true, schema: { type: string }, description: The call's `id`. }]
    get:
      tags: [calls]
      summary: Show a call
      description: Only for its parties. A call is kept for 10 minutes after it has finished.
      responses: &callResponses
        "200":
          description: The call.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/call" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [calls], summary: Same as GET, responses: *callResponses }
    options: *options
  /v1/calls/{call}/accept:
    parameters: *callPath
    post:
      tags: [calls]
      summary: Accept a call
      description: For a callee. If several devices accept, the first gets the call and the others get 409 `call-answered`. A finished call returns 409 `call-over`.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                direct: { type: string, enum: ["off", auto], description: "With `off`, the call's media stays at the gateway even if the caller asked for `auto`." }
            example: { direct: auto }
      responses: &callJoinResponses
        "201":
          description: A token with `publish` and `subscribe` in the call's room, and its URLs.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/joined" }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/calls/{call}/join:
    parameters: *callPath
    post:
      tags: [calls]
      summary: Join a call's room
      description: For a party whose state is `accepted`, such as the caller after `call.accepted`. Otherwise returns 409 `call-not-accepted` or `call-over`.
      responses: *callJoinResponses
    options: *options
  /v1/calls/{call}/decline:
    parameters: *callPath
    post:
      tags: [calls]
      summary: Decline a call
      description: For a callee. Other callees go on ringing.
      responses: *callResponses
    options: *options
  /v1/calls/{call}/cancel:
    parameters: *callPath
    post:
      tags: [calls]
      summary: Cancel a call
      description: For the caller, while the call is ringing. Returns 409 `call-answered` if a callee has accepted.
      responses: *callResponses
    options: *options
  /v1/calls/{call}/hangup:
    parameters: *callPath
    post:
      tags: [calls]
      summary: Hang up
      description: Cancels, declines or leaves the call, whichever applies. It can be repeated.
      responses: *callResponses
    options: *options
  /v1/revocations:
    get:
      tags: [rooms]
      summary: List revocations
      description: Lists the revocations of rooms in which the token has `admin`, or all revocations with `admin` on `*`.
      parameters:
        - { name: limit, in: query, schema: { type: integer, minimum: 1, maximum: 1000, default: 200 } }
        - { name: cursor, in: query, schema: { type: string }, description: The previous page's `next`. }
      responses: &revocationsResponses
        "200":
          description: One page.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/revocation" } }
                  next: { $ref: "#/components/schemas/next" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, responses: *revocationsResponses }
    post:
      tags: [rooms]
      summary: Revoke tokens
      description: |
        Requires `admin` in the room, or on `*` if no room is given. Revokes the tokens that match all of the given `token_id`,
        `identity`, `room` and `before`; at least one is required. Their sessions and event streams are closed within a second.

        `room` and `before` alone do not match a static key: give its identity, which session lists show. A static key has no
        issue time, so `before` never excludes it.

        A token with `admin` on `*` loses only `publish` and `subscribe` through a revocation with `room`. A tenant gets 409
        `registry-quota` if its rooms hold too many revocations.
      parameters:
        - { name: Idempotency-Key, in: header, schema: { type: string, minLength: 1, maxLength: 257 }, description: "A unique key, such as a UUID." }
      requestBody:
        content:
          application/json:
            schema:
              type: object
              minProperties: 1
              properties:
                token_id: { type: string, maxLength: 256, description: "The `jti` of a JWT, or the `id` from the auth webhook." }
                identity: { type: string, maxLength: 256, description: Revoke the tokens of this identity. }
                room: { $ref: "#/components/schemas/name", description: "Revoke the tokens only in this room. Default: all rooms." }
                before: { type: string, format: date-time, description: "Only tokens issued before this time. Default: now, unless `token_id` is given. As the only criterion, at most 5 minutes ahead." }
                expires: { type: string, format: date-time, description: "When the revocation ends. Default: once all matching JWTs have expired, after a day or `--auth-max-lifetime` if longer. Never, if it names a single token that may not expire: a static key or a token of the auth webhook." }
            example: { identity: anna@example.org, room: demo }
      responses:
        "201":
          description: The revocation, with `sessions`.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/revocation" }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/revocations/{id}:
    parameters: [{ name: id, in: path, required: true, schema: { type: string }, description: The `id` from the list. }]
    delete:
      tags: [rooms]
      summary: Delete a revocation
      description: |
        Requires `admin` in the revocation's room, or on `*` if it has none; otherwise returns 404 `revocation-not-found`. The
        tokens become valid again unless another revocation matches them. Closed sessions stay closed.
      responses:
        "204": { description: The revocation was deleted. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms:
    get:
      tags: [rooms]
      summary: List rooms
      description: Lists the rooms in which the token has `admin`.
      parameters: &roomsPage
        - &limit { name: limit, in: query, schema: { type: integer, minimum: 1, maximum: 1000, default: 200 } }
        - &cursor { name: cursor, in: query, schema: { type: string }, description: The previous page's `next`. }
        - { name: search, in: query, schema: { type: string, maxLength: 256 }, description: "Only rooms whose name or title contains this text, ignoring case. At most 256 bytes." }
        - { name: live, in: query, schema: { type: boolean }, description: Only rooms that are live. }
        - { name: totals, in: query, schema: { type: boolean }, description: Add `totals`. }
      responses: &roomsResponses
        "200":
          description: One page, sorted by name.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/room" } }
                  next: { $ref: "#/components/schemas/next" }
                  unreachable: { $ref: "#/components/schemas/unreachable" }
                  totals:
                    type: object
                    description: The sums over all pages.
                    required: [rooms, live, publications, audience, health]
                    properties:
                      rooms: { type: integer }
                      live: { type: integer }
                      publications: { type: integer }
                      audience: { type: integer }
                      health: { type: object, description: "For each verdict of `health`, the number of `rooms`, and in `first` the `name` and `title` of up to 10." }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, parameters: *roomsPage, responses: *roomsResponses }
    post:
      tags: [rooms]
      summary: Create a room
      description: |
        Requires `admin` for the name. If `name` is omitted, one is generated. The room is permanent: it survives restarts and
        exists until it is deleted, whereas a room created by publishing is removed when empty.

        A request repeated within ten minutes with the same `Idempotency-Key` returns the first response, with
        `Idempotency-Replayed: true`. Reusing the key for a different request returns 422.
      parameters:
        - { name: Idempotency-Key, in: header, schema: { type: string, minLength: 1, maxLength: 257 }, description: "A unique key, such as a UUID." }
      requestBody: &change
        content:
          application/json: &changeBody
            schema: { $ref: "#/components/schemas/roomChange" }
            example: { name: demo, wait: true, password: correct horse, members: [anna@example.org], member_proof: token }
          application/merge-patch+json: *changeBody
      responses:
        "201":
          description: The room.
          headers:
            Location: { required: true, schema: { type: string, format: uri } }
            ETag: { required: true, schema: { type: string } }
            Idempotency-Replayed: { schema: { type: string, const: "true" }, description: The response repeats an earlier one. }
          content: &room
            application/json:
              schema: { $ref: "#/components/schemas/room" }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get:
      tags: [rooms]
      summary: Show a room
      description: Requires `admin`.
      parameters: &ifNoneMatch
        - { name: If-None-Match, in: header, schema: { type: string }, description: An ETag. Returns 304 if the representation is unchanged. }
      responses: &roomResponses
        "200":
          description: The room.
          headers:
            ETag: { required: true, schema: { type: string }, description: "`If-Match` compares only the room's settings; `If-None-Match` on a GET compares the whole representation." }
          content: *room
        "304":
          description: The room has not changed.
          headers:
            ETag: { required: true, schema: { type: string } }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, parameters: *ifNoneMatch, responses: *roomResponses }
    patch:
      tags: [rooms]
      summary: Update a room
      description: |
        A merge patch (RFC 7396): omitted fields are unchanged, and null restores the default. `locked`, `waiting_room`, `program`, `program_audio`,
        `backup` and `mix` require `moderate` or `admin`; all other fields require `admin`. A room that was created by publishing becomes permanent.
      parameters: &ifMatch
        - { name: If-Match, in: header, schema: { type: string }, description: The room's ETag. Returns 412 `room-changed` if the settings have changed. }
        - { name: If-None-Match, in: header, schema: { type: string }, description: "An ETag, or `*`. Returns 412 `room-changed` if it matches." }
      requestBody: *change
      responses:
        "200":
          description: The updated room.
          headers:
            ETag: { required: true, schema: { type: string } }
          content: *room
        default: { $ref: "#/components/responses/problem" }
    delete:
      tags: [rooms]
      summary: Delete a room
      description: |
        Requires `admin`. Ends all of the room's sessions. Tokens from its `join` are not valid in a later room of the same name.
      parameters: *ifMatch
      responses:
        "204": { description: The room was deleted. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/join:
    parameters: [{ $ref: "#/components/parameters/room" }]
    post:
      tags: [rooms]
      summary: Join a room
      description: |
        Returns a room token, its grants, and the URLs to publish, play, read events and post messages (docs/access.md). The
        client needs the room's password, an invite, or a token with `publish` or `subscribe` in the room. With
        `member_proof: name`, a member's identity is also enough. On a node without authentication, a room without a password is
        open to all. The room token never allows more than the credential that it came from, and is revoked with it.

        Other clients get 403 `join-refused`, whether or not the room exists. A guest that requests a member's identity gets 403
        `identity-reserved`; a locked room returns 403 `room-locked`. Five wrong passwords from one address within a minute lead
        to 429 `too-many-passwords`, and sixty across all rooms to 429 `too-many-failures`.

        A room token sent in `Authorization` without a password is renewed while its password, invite or membership is valid.

        Each participant has its own publish URL. The publication is named after the identity; if that is `main` or not a valid
        name, a stable name is derived from it.

        An identity is authenticated if a token supplies it, or if a token with `moderate` vouches for it. A client may send its own token
        together with a password or invite: the token then supplies the identity, and the other credential the grants. An unverified identity
        is refused if it is revoked, or differs from a member's only in invisible characters or Unicode compatibility forms. A display name
        that imitates a member is dropped.
      security: [{}, { bearer: [] }]
      parameters:
        - { name: pass_lock, in: query, schema: { type: boolean }, description: "With `moderate`, the room token passes the room's lock and waiting room. With `admin`, it passes the waiting room." }
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                identity: { type: string, maxLength: 128, description: "The client's identity, unless a token provides it: 1 to 128 bytes without control characters." }
                name: { type: string, maxLength: 128, description: Display name. }
                password: { type: string, maxLength: 4096 }
                invite: { type: string, description: The secret of an invite. }
                previous: { type: string, description: "The client's last room token. The new one can replace its publications, and does not wait if it has passed the waiting room. An invalid one is ignored." }
            example: { identity: bob, name: Bob, password: correct horse }
      responses:
        "201":
          description: The room token and URLs.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/joined" }
        "202":
          description: The room has a waiting room. POST to `wait` with the ticket until a moderator decides (docs/meetings.md).
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [ticket, wait, expires, identity, name, grants]
                properties:
                  ticket: { type: string, description: The bearer token for `wait`. No other route accepts it. }
                  wait: { type: string, format: uri, description: The URL to POST to with the ticket. }
                  expires: { $ref: "#/components/schemas/time", description: When the ticket expires. }
                  identity: { type: string }
                  name: { type: string, description: The display name; empty if there is none. }
                  grants: { $ref: "#/components/schemas/roomGrants", description: The grants that the room token will have once the client is admitted. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/join/wait:
    parameters: [{ $ref: "#/components/parameters/room" }]
    post:
      tags: [rooms]
      summary: Wait for admission
      description: |
        Requires the ticket from a 202 of `join` as the bearer token. Lists the client for moderators, and holds the request for up
        to 8 s. The client leaves the list when it closes the connection, or sends no further request for 10 s. A refusal is 403
        `admission-denied`; a room that has been locked returns 403 `room-locked`, and a full list 429 `waiting-room-full`.
      responses:
        "201":
          description: The client is admitted, or the waiting room is off.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/joined" }
        "204": { description: There is no decision yet. Repeat the request at once. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/waiting:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get:
      tags: [rooms]
      summary: List the waiting room
      description: Requires `moderate`. Lists up to 200 people on one page, oldest first.
      parameters:
        - { name: version, in: query, schema: { type: string }, description: "The `version` of the last response. The request is held until the list differs, for up to 8 s." }
      responses: &waitingResponses
        "200":
          description: The people who wait or, after a decision, those whom it applied to.
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, next]
                properties:
                  items:
                    type: array
                    items:
                      type: object
                      additionalProperties: false
                      required: [id, identity, name, claimed, since]
                      properties:
                        id: { type: string, description: The value for `ids` in a request to admit or deny the client. }
                        identity: { type: string }
                        name: { type: string, description: The display name; empty if there is none. }
                        claimed: { type: boolean, description: True if the identity is unverified because the client chose it. }
                        since: { $ref: "#/components/schemas/time", description: When the client's `join` returned its ticket. }
                  next: { $ref: "#/components/schemas/next" }
                  version: { type: string, description: Absent after a decision. }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, responses: *waitingResponses }
    options: *options
  /v1/rooms/{room}/waiting/admit:
    parameters: [{ $ref: "#/components/parameters/room" }]
    post:
      tags: [rooms]
      summary: Admit waiting people
      description: Requires `moderate`. Returns 404 `not-waiting` if none of the IDs is waiting.
      requestBody: &decisionBody
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                ids: { type: array, items: { type: string }, description: IDs from the list. }
                all: { type: boolean, description: "Everyone who is waiting, in place of `ids`." }
            example: { all: true }
      responses: *waitingResponses
    options: *options
  /v1/rooms/{room}/waiting/deny:
    parameters: [{ $ref: "#/components/parameters/room" }]
    post:
      tags: [rooms]
      summary: Turn waiting people away
      description: Requires `moderate`. They can join and wait again. Returns 404 `not-waiting` if none of the IDs is waiting.
      requestBody: *decisionBody
      responses: *waitingResponses
    options: *options
  /v1/rooms/{room}/mute:
    parameters: [{ $ref: "#/components/parameters/room" }]
    post:
      tags: [rooms]
      summary: Mute everyone
      description: Requires `moderate`. Changes `muted` of each live publication, as a PATCH of it does. People who join later are not muted.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                audio: { type: boolean, description: "True mutes, and false lifts the mute." }
                video: { type: boolean, description: Likewise. }
                except: { type: array, items: { type: string }, description: "Identities whose publications stay as they are. If the moderator or someone in the room has authenticated as one of them, an unverified guest with the same identity is not exempt." }
            example: { audio: true, except: [ann] }
      responses:
        "204": { description: The publications are changed. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/end:
    parameters: [{ $ref: "#/components/parameters/room" }]
    post:
      tags: [rooms]
      summary: End the call
      description: |
        Requires `moderate` or `admin`. Ends the room's sessions, event streams and recording on all nodes, with the event
        `room.ended`, and cancels the admissions from its waiting room. A permanent room keeps its settings, invites and mutes.
      responses:
        "204": { description: The call has ended. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/keys:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get:
      tags: [rooms]
      summary: List stream keys
      description: Requires `admin`. Lists the keys without their secrets.
      parameters: [*limit, *cursor]
      responses: &keysResponses
        "200":
          description: One page, sorted by ID.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/streamKey" } }
                  next: { $ref: "#/components/schemas/next" }
                  last_refusal:
                    type: object
                    description: The last encoder that this node refused for the room, unless it has accepted one since. Offers from pages do not count. A node remembers 1,024 rooms, until it restarts.
                    required: [time, protocol, problem, detail]
                    properties:
                      time: { type: string, format: date-time, description: When the encoder was refused. }
                      protocol: { type: string, description: "The encoder's protocol, such as `whip`, `rtmp` or `srt`." }
                      problem: { type: string, description: "The name of the problem type, or the cause `video-codec` or `stream-malformed` if the stream itself was refused." }
                      detail: { type: string, description: The reason and its remedy. }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, responses: *keysResponses }
    post:
      tags: [rooms]
      summary: Create a stream key
      description: |
        Requires `admin` and a permanent room. The key publishes to this room by every protocol until it is deleted, and allows
        nothing else. A room can have 100 keys. Every request creates a new key, whatever its `Idempotency-Key`.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                name: { type: string, maxLength: 128, description: A label for the list. }
            example: { name: Stage }
      responses:
        "201":
          description: The key, with its secret. Only a hash of the secret is stored.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/streamKey" }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/keys/{id}:
    parameters:
      - { $ref: "#/components/parameters/room" }
      - { name: id, in: path, required: true, schema: { type: string }, description: The `id` from the list. }
    delete:
      tags: [rooms]
      summary: Delete a stream key
      description: Requires `admin`. Also ends the key's sessions on all nodes.
      responses:
        "204": { description: The key was deleted. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/invites:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get:
      tags: [rooms]
      summary: List invites
      description: Requires `moderate` or `admin`. Lists unexpired invites, without their secrets.
      parameters:
        - { name: limit, in: query, schema: { type: integer, minimum: 1, maximum: 1000, default: 200 } }
        - { name: cursor, in: query, schema: { type: string }, description: The previous page's `next`. }
      responses: &invitesResponses
        "200":
          description: One page.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/invite" } }
                  next: { $ref: "#/components/schemas/next" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, responses: *invitesResponses }
    post:
      tags: [rooms]
      summary: Create an invite
      description: |
        Requires `moderate` or `admin`. An invite admits any number of guests until it expires or is deleted. The room becomes
        permanent; if it does not exist, a client with `admin` or `publish` creates it. A room can have 1000 invites.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                name: { type: string, maxLength: 128, description: A label for the list. }
                expires: { type: string, format: date-time, description: "Default: in 7 days. At most 366 days ahead." }
                grants: { $ref: "#/components/schemas/roomGrants", description: "A subset of the room's `guests`; without `admin`, only grants that the client has. Default: all of these. If the invite creates the room, `publish` lets its guests publish." }
            example: { name: Press, grants: [subscribe] }
      responses:
        "201":
          description: The invite, with its secret and links. They are not shown again.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/invite" }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/invites/{id}:
    parameters:
      - { $ref: "#/components/parameters/room" }
      - { name: id, in: path, required: true, schema: { type: string }, description: The `id` from the list. }
    delete:
      tags: [rooms]
      summary: Revoke an invite
      description: Requires `moderate` or `admin`. Also revokes the tokens issued for the invite and ends their sessions.
      responses:
        "204": { description: The invite was revoked. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/sessions:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get:
      tags: [rooms]
      summary: List sessions
      description: Requires `admin`.
      parameters: &sessionsPage
        - { name: limit, in: query, schema: { type: integer, minimum: 1, maximum: 1000, default: 200 } }
        - { name: cursor, in: query, schema: { type: string }, description: The previous page's `next`. }
        - name: state
          in: query
          description: Filter by state. Ended sessions are listed only with `ended`, for one minute.
          schema: { type: string, enum: [connecting, live, silent, ended] }
      responses: &sessionsResponses
        "200":
          description: One page, oldest first.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/session" } }
                  next: { $ref: "#/components/schemas/next" }
                  unreachable: { $ref: "#/components/schemas/unreachable" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, parameters: *sessionsPage, responses: *sessionsResponses }
    options: *options
  /v1/rooms/{room}/sessions/{session}:
    parameters:
      - { $ref: "#/components/parameters/room" }
      - { name: session, in: path, required: true, schema: { type: string }, description: The `id` from the session list. }
    get:
      tags: [rooms]
      summary: Show a session
      description: Requires `admin`. Available until a minute after the session ends.
      responses: &sessionResponses
        "200":
          description: The session.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/session" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, responses: *sessionResponses }
    delete:
      tags: [rooms]
      summary: Kick a session
      description: |
        Requires `moderate`. Ends the session and revokes, in this room, its tokens, their renewals, and the JWT that they came
        from if its `sub` is the kicked identity. Static keys stay valid. After a 503, the kick is in effect on the session's node
        and is stored later.
      responses:
        "204": { description: The session has ended. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/publications:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get:
      tags: [rooms]
      summary: List publications
      description: Requires `admin`.
      parameters: &page [*limit, *cursor]
      responses: &publicationsResponses
        "200":
          description: One page, sorted by name.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/publication" } }
                  next: { $ref: "#/components/schemas/next" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, parameters: *page, responses: *publicationsResponses }
    options: *options
  /v1/rooms/{room}/sources:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get:
      tags: [rooms]
      summary: List sources
      description: Requires `admin` and a permanent room.
      parameters: *page
      responses: &sourcesResponses
        "200":
          description: One page, sorted by name.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/remote" } }
                  next: { $ref: "#/components/schemas/next" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, parameters: *page, responses: *sourcesResponses }
    options: *options
  /v1/rooms/{room}/sources/{publication}:
    parameters:
      - { $ref: "#/components/parameters/room" }
      - { $ref: "#/components/parameters/publication" }
    get:
      tags: [rooms]
      summary: Show a source
      description: Requires `admin`. The URL and the secret are never shown.
      responses: &sourceResponses
        "200":
          description: The source.
          content: &sourceContent
            application/json:
              schema: { $ref: "#/components/schemas/remote" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, responses: *sourceResponses }
    put:
      tags: [rooms]
      summary: Add or replace a source
      description: |
        Requires `admin` and a permanent room (docs/sources.md). Replaces all fields, and reconnects if one has changed. It does not wait for the
        connection. The errors are 422 `invalid-url` and `address-not-allowed`, and 409 `room-encrypted` and `too-many-sources`.
      parameters:
        - &verify { name: verify, in: query, schema: { type: boolean }, description: "`true` first tries a given URL, secret or fingerprint, for up to 8 s. A failure gets 422 `source-failed`, and changes nothing." }
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [url]
              properties:
                url: { type: string, maxLength: 2048, description: "`rtsp` or `rtsps`; `http` or `https` for WHEP." }
                secret: { type: string, maxLength: 4096, description: "The password of the URL's user, or the bearer token of WHEP." }
                fingerprint: &fingerprint { type: [string, "null"], description: "The SHA-256 of the only certificate to trust, in hexadecimal, with or without colons. Needs a URL with TLS, and registry version 4." }
                on_demand: { type: boolean, default: false, description: Connect only while the publication is used. Viewers may then connect before it is live. }
            example: { url: "rtsp://127.0.0.1:8554/stream" }
      responses:
        "200": { description: The source was replaced., content: *sourceContent }
        "201": { description: The source was added., content: *sourceContent }
        default: { $ref: "#/components/responses/problem" }
    patch:
      tags: [rooms]
      summary: Change a source
      description: |
        Requires `admin`. Fields that are left out stay, and null restores a default. If a secret is stored, a URL with another scheme, host or port
        needs `secret` again (422 `field-invalid`). With the same scheme, host and port, the stored user and password stay unless the URL has its own or `secret` is null. Otherwise like `PUT`.
      parameters:
        - *verify
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                url: { type: string, maxLength: 2048 }
                secret: { type: [string, "null"], maxLength: 4096 }
                fingerprint: *fingerprint
                on_demand: { type: [boolean, "null"] }
            example: { on_demand: true }
      responses: *sourceResponses
    delete:
      tags: [rooms]
      summary: Delete a source
      description: Requires `admin`. Also closes its connection.
      responses:
        "204": { description: The source was deleted. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/destinations:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get:
      tags: [rooms]
      summary: List destinations
      description: Requires `admin` and a permanent room.
      parameters: *page
      responses: &destinationsResponses
        "200":
          description: One page, sorted by name.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/remote" } }
                  next: { $ref: "#/components/schemas/next" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, parameters: *page, responses: *destinationsResponses }
    options: *options
  /v1/rooms/{room}/destinations/{name}:
    parameters:
      - { $ref: "#/components/parameters/room" }
      - { name: name, in: path, required: true, schema: { $ref: "#/components/schemas/name" }, description: A name for the destination. }
    get:
      tags: [rooms]
      summary: Show a destination
      description: Requires `admin`. The URL and the secret are never shown.
      responses: &destinationResponses
        "200":
          description: The destination.
          content: &destinationContent
            application/json:
              schema: { $ref: "#/components/schemas/remote" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, responses: *destinationResponses }
    put:
      tags: [rooms]
      summary: Add or replace a destination
      description: |
        Requires `admin` and a permanent room (docs/destinations.md). Replaces all fields, and reconnects if one has changed. It does not wait for the
        connection. The errors are 422 `invalid-url` and `address-not-allowed`, and 409 `room-encrypted` and `too-many-destinations`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [url]
              properties:
                url: { type: string, maxLength: 2048, description: "`rtmp`, `rtmps` or `srt`; `http` or `https` for WHIP." }
                secret: { type: string, maxLength: 4096, description: "The stream key, the passphrase of SRT, or the bearer token of WHIP." }
                fingerprint: *fingerprint
                publication: { type: [string, "null"], description: "What to send. Default: the program feed." }
                enabled: { type: boolean, default: true, description: Whether to send. }
            example: { url: "rtmp://127.0.0.1:1936/live" }
      responses:
        "200": { description: The destination was replaced., content: *destinationContent }
        "201": { description: The destination was added., content: *destinationContent }
        default: { $ref: "#/components/responses/problem" }
    patch:
      tags: [rooms]
      summary: Change a destination
      description: |
        Requires `admin`. Fields that are left out stay, and null restores a default. If a secret is stored, a URL with another scheme, host or port
        needs `secret` again (422 `field-invalid`). Otherwise like `PUT`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                url: { type: string, maxLength: 2048 }
                secret: { type: [string, "null"], maxLength: 4096 }
                fingerprint: *fingerprint
                publication: { type: [string, "null"] }
                enabled: { type: [boolean, "null"] }
            example: { enabled: false }
      responses: *destinationResponses
    delete:
      tags: [rooms]
      summary: Delete a destination
      description: Requires `admin`. Also closes its connection.
      responses:
        "204": { description: The destination was deleted. }
        default: { $ref: "#/components/responses/problem" }
    options:
      tags: [media]
      summary: CORS preflight
      security: []
      parameters:
        - { name: name, in: path, required: true, schema: { type: string }, description: "Any name, so that a page can read the error of the request itself." }
      responses: *optionsResponses
  /v1/rooms/{room}/events:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get:
      tags: [rooms]
      summary: Stream room events
      description: |
        Requires `subscribe`, `publish`, `moderate` or `admin` in the room. The room need not exist yet.

        **Server-sent events.** `event` is the type, `data` is the whole event as JSON, and `id` is `LIFE-SEQ`. The first event is
        a `snapshot` with the room's state and the `seq` of the last event that it includes. Later events are numbered
        consecutively. To resume, send the last `id` in `Last-Event-ID`, as browsers do automatically. If the missed events are no
        longer available, or the client reads too slowly, a new `snapshot` replaces them and reports their number. A line with
        only a colon is a keepalive. `room.ended` is the last event; do not reconnect after it.

        **The audience.** A client without `publish`, `moderate` or `admin` receives no other viewer's sessions, and only the participants
        who can publish or moderate. Its `seq` skips the events about the others, and `unlisted` is their number. After a change of
        grants, start again without `Last-Event-ID`.

        **WebSocket.** An upgrade request receives the same events, one per text message. To resume, set `last_event_id` to the
        snapshot's `life`, a hyphen and the last `seq`. The client may send `{"type":"message","ref":...}` with the fields of a
        message, and receives `{"type":"ack","ref","id","seq"}` or `{"type":"error","ref","problem":{...}}`. The reply to
        `{"type":"ping","ref":...}` is `pong`. A browser can send its token as a subprotocol:
        `new WebSocket(url, ["sluice.events", "bearer." + token])`. The close code is 1000 when the room ends, 1001 when the node
        stops, and 1008 when the token is no longer valid or the client sends too much.

        **Participants.** With `participant_key`, the client is listed in the room while the stream is open, and the first event is
        `participant.self`. It also receives transient events, which have no `seq` and no `id`, such as messages addressed to it. On a
        WebSocket it may send `{"type":"state","ref":...,"state":{...}}`. A locked room refuses clients that are not in it, unless they have `moderate` or, for a stream without `participant_key`, `admin`.
      parameters: &eventsParameters
        - &participantKey { name: participant_key, in: query, schema: { type: string, pattern: "^[A-Za-z0-9_-]{16,64}$" }, description: "A random secret of the client, from which its participant ID derives." }
        - { name: state, in: query, schema: { type: string }, description: "A new participant's state, as a JSON object." }
        - { name: transient, in: query, schema: { type: boolean }, description: Also send the room's events without a `seq`. }
        - { name: Last-Event-ID, in: header, schema: { type: string }, description: The `id` or `seq` of the last event received. }
        - { name: last_event_id, in: query, schema: { type: string }, description: "`Last-Event-ID` for clients that cannot set headers." }
        - &eventTicket { name: ticket, in: query, schema: { type: string }, description: From the `events` URL of a join. Replaces the token. }
      responses: &eventsResponses
        "101": { description: "A WebSocket (HTTP/1.1 only)." }
        "200":
          description: An event stream. It lasts until the room ends, the token is no longer valid or the client disconnects.
          content:
            text/event-stream:
              schema: { $ref: "#/components/schemas/event" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, parameters: *eventsParameters, responses: *eventsResponses }
    options: *options
  /v1/rooms/{room}/messages:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get:
      tags: [rooms]
      summary: List recent messages
      description: Requires the same grants as the room's events. Lists the room's message history, oldest first.
      parameters: *page
      responses: &messagesResponses
        "200":
          description: One page, sorted by `seq`.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/event" } }
                  next: { $ref: "#/components/schemas/next" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, parameters: *page, responses: *messagesResponses }
    post:
      tags: [rooms]
      summary: Send a message to the room
      description: |
        Requires the same grants as the room's events. The token identifies the sender. A sender may send 20 messages a second, in
        bursts of 60; more return 429 `too-many-messages`.

        A participant, identified by `participant_key`, may address a message `to` another one. It is then not logged, and reaches
        nobody else. The errors are 404 `participant-not-found` for the addressee and 409 `not-a-participant` for the sender.
      parameters: [*participantKey, *eventTicket]
      requestBody:
        content:
          application/json:
            schema: { $ref: "#/components/schemas/messageDraft" }
      responses:
        "201":
          description: The event that the room's readers receive.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/event" }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/participants:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get:
      tags: [rooms]
      summary: List participants
      description: Requires the same grants as the room's events. Lists the clients whose event stream has a `participant_key`. Without `publish`, `moderate` or `admin`, it has only the caller and those who can publish or moderate.
      parameters: *page
      responses: &participantsResponses
        "200":
          description: One page, sorted by ID.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/participant" } }
                  next: { $ref: "#/components/schemas/next" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, parameters: *page, responses: *participantsResponses }
    options: *options
  /v1/rooms/{room}/participants/{participant}:
    parameters:
      - { $ref: "#/components/parameters/room" }
      - { name: participant, in: path, required: true, schema: { type: string }, description: The participant's ID. }
    delete:
      tags: [rooms]
      summary: Remove a participant
      description: |
        Requires `moderate`. Closes its event stream and revokes its token in the room, as the kick of a session does. That ends the sessions of the token.

        With a waiting room, an authenticated identity that is not a member also loses the admissions and sessions of its other tokens.
        Otherwise sessions that were opened with another token continue: kick them, or revoke the identity.
      responses:
        "204": { description: The participant has been removed. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/participants/{participant}/hand:
    parameters:
      - { $ref: "#/components/parameters/room" }
      - { name: participant, in: path, required: true, schema: { type: string }, description: The participant's ID. }
    delete:
      tags: [rooms]
      summary: Lower a participant's hand
      description: Requires `moderate` in the room. Removes `hand` from the participant's state.
      responses:
        "204": { description: The hand is down. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/me:
    parameters: [{ $ref: "#/components/parameters/room" }]
    patch:
      tags: [rooms]
      summary: Change the client's participant state
      description: Requires the same grants as the room's events, and the `participant_key` of the client's stream. It counts as a message for the rate limits.
      parameters: [*participantKey, *eventTicket]
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                state: { type: [object, "null"], description: "Keys to replace in the state; `null` removes one. The result is at most 2 KiB." }
            example: { state: { hand: true } }
      responses:
        "200":
          description: The participant.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/participant" }
        default: { $ref: "#/components/responses/problem" }
    delete:
      tags: [rooms]
      summary: Leave the list of participants
      description: Requires the same grants as the room's events, and the `participant_key` of the client's stream, which ends. Sessions are not affected.
      parameters: [*participantKey, *eventTicket]
      responses:
        "204": { description: The participant has left. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/recordings:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get:
      tags: [recordings]
      summary: List a room's recordings
      description: |
        Requires `record` in the room. Lists the recordings on all nodes and in the object store, oldest first. `unreachable` also
        includes dead nodes, and `(store)` for the object store.
      parameters:
        - { name: limit, in: query, schema: { type: integer, minimum: 1, maximum: 1000, default: 200 } }
        - { name: cursor, in: query, schema: { type: string }, description: The previous page's `next`. }
      responses: &recordings
        "200":
          description: One page. Parts omit `chain` and `spool`; GET a single recording for them.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/recording" } }
                  next: { type: [string, "null"], description: The cursor of the next page; null on the last page. }
                  unreachable: { $ref: "#/components/schemas/unreachable" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [recordings], summary: Same as GET, responses: *recordings }
    post:
      tags: [recordings]
      summary: Start a recording
      description: |
        Requires `record` in the room and a live publication. The recording starts now, or for video that gets no keyframe on request at the last one, and includes later
        publishers. It ends on `stop`, when the room ends, or after `--record-rejoin` or a raised `reconnect_window` without a publisher. Rooms with
        `"record":"auto"` are recorded automatically.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                publication: { type: string, pattern: "^([A-Za-z0-9_-][A-Za-z0-9._-]{0,63})?$", description: "Record only this publication. Default: all current and future publications, each in its own file." }
                layers: { type: string, enum: ["", best, all], description: "Simulcast layers to record: the best one received (default), or all, each in its own file." }
                compose: { type: string, enum: ["", grid, speaker], description: "Also render one MP4 of all publications, in this layout, when the recording ends (docs/recording.md#compose-one-video). A node without ffmpeg responds with 503 and records nothing." }
                share: { type: [boolean, "null"], description: "Let participants who have a JWT with `publish`, and the parties of a call, watch the recording. Invited guests need a link from `POST /v1/recordings/{recording}/links` (docs/recording.md#share-it-with-the-participants). Default: `--record-share`." }
            example: { publication: main }
      responses:
        "201":
          description: The recording has started.
          headers:
            Location: { required: true, schema: { type: string, format: uri } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/recording" }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/recordings:
    get:
      tags: [recordings]
      summary: List the recordings of all rooms
      description: |
        Lists the recordings of the rooms in which the token has `record`, deleted rooms included, newest first. Each also has
        `room_title` and `room_exists`. Otherwise it is like the list of one room.
      parameters: [*limit, *cursor]
      responses: *recordings
    head: { tags: [recordings], summary: Same as GET, responses: *recordings }
    options: *options
  /v1/recordings/{recording}:
    parameters: [{ $ref: "#/components/parameters/recording" }]
    get:
      tags: [recordings]
      summary: Show a recording and its gaps
      description: Requires `record` in the recording's room. A token for other rooms gets 404.
      responses: &recording
        "200":
          description: The recording.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/recording" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [recordings], summary: Same as GET, responses: *recording }
    delete:
      tags: [recordings]
      summary: Delete a recording
      description: |
        Requires `record` in the recording's room. Deletes the files from disk and from the store, and revokes the links. Stop a running recording first.
      responses:
        "204": { description: The recording was deleted. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/recordings/{recording}/stop:
    parameters: [{ $ref: "#/components/parameters/recording" }]
    post:
      tags: [recordings]
      summary: Stop a recording
      description: |
        Requires `record` in the recording's room. The files are then assembled, and `recording.ready` reports when they are done.
        An ended recording is unchanged; if it was rotated or resumed, its successor is stopped.
      responses: *recording
    options: *options
  /v1/recordings/{recording}/links:
    parameters: [{ $ref: "#/components/parameters/recording" }]
    get:
      tags: [recordings]
      summary: List a recording's links
      description: Requires `record` in the recording's room. Lists unexpired links, without their secrets.
      parameters: *sharedRecordingsParameters
      responses: &recordingLinksResponses
        "200":
          description: One page.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/recordingLink" } }
                  next: { $ref: "#/components/schemas/next" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [recordings], summary: Same as GET, responses: *recordingLinksResponses }
    post:
      tags: [recordings]
      summary: Create a link to a recording
      description: |
        Requires `record` in the recording's room. Anyone who has the link can play and download this recording until the link expires
        or is revoked, or the recording is deleted. Deleting the room or revoking the creator's token does not end the link.

        A recording can have 100 links (409 `too-many-links`), which count against the tenant's quota (409 `registry-quota`).
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                name: { type: string, maxLength: 128, description: A label for the list. }
                expires: { type: string, format: date-time, description: "Default: in 7 days. At most 366 days ahead." }
            example: { name: Guests }
      responses:
        "201":
          description: The link, with its secret and URL. They are not shown again, because only a hash is stored.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/recordingLink" }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/recordings/{recording}/links/{id}:
    parameters:
      - { $ref: "#/components/parameters/recording" }
      - { name: id, in: path, required: true, schema: { type: string }, description: The `id` from the list. }
    delete:
      tags: [recordings]
      summary: Revoke a link to a recording
      description: Requires `record` in the recording's room. Also revokes the file URLs that were signed for the link. A download in progress continues.
      responses:
        "204": { description: The link was revoked. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/recordings/{recording}/shared:
    parameters: [{ $ref: "#/components/parameters/recording" }]
    get:
      tags: [recordings]
      summary: Open a recording with a link
      description: Requires the `secret` of one of the recording's links as the bearer token. Any other request gets 404 `link-not-found`.
      responses: *sharedRecordingResponses
    head: { tags: [recordings], summary: Same as GET, responses: *sharedRecordingResponses }
    options: *options
  /v1/recordings/{recording}/file:
    parameters: [{ $ref: "#/components/parameters/recording" }]
    get:
      tags: [recordings]
      summary: Download a recording's first file
      description: Same as `files/0`.
      responses: &recordingFile
        "200": { description: The file., content: { video/mp4: {}, video/webm: {}, video/matroska: {} } }
        "206": { description: The requested range., content: { video/mp4: {}, video/webm: {}, video/matroska: {}, multipart/byteranges: {} } }
        "304": { description: The file has not changed. }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [recordings], summary: Same as GET, responses: *recordingFile }
    options: *options
  /v1/recordings/{recording}/files/{part}:
    parameters:
      - { $ref: "#/components/parameters/recording" }
      - { name: part, in: path, required: true, schema: { type: string }, description: The part's `n`. }
    get:
      tags: [recordings]
      summary: Download a recording's file
      description: |
        Requires `record` in the recording's room, or the `key` from the part's `url`, because media elements send no token. Range
        requests are supported, so a download can be resumed (`curl -C -`).
      parameters:
        - { name: download, in: query, schema: { type: string }, description: Makes browsers save the file instead of playing it. }
        - { name: key, in: query, schema: { type: string }, description: From the part's `url`. }
        - { name: until, in: query, schema: { type: string }, description: From the part's `url`. }
      responses: *recordingFile
    head: { tags: [recordings], summary: Same as GET, responses: *recordingFile }
    options: *options
  /v1/recordings/{recording}/composite:
    parameters: [{ $ref: "#/components/parameters/recording" }]
    get:
      tags: [recordings]
      summary: Download a recording's composed video
      description: |
        Requires `record` in the recording's room, or the `key` from `composite.url`. Range requests are supported. Responds with 409
        until the video is ready, and with 404 if none was requested or it failed.
      parameters:
        - { name: download, in: query, schema: { type: string }, description: Makes browsers save the file instead of playing it. }
        - { name: key, in: query, schema: { type: string }, description: From `composite.url`. }
        - { name: until, in: query, schema: { type: string }, description: From `composite.url`. }
      responses: *recordingFile
    head: { tags: [recordings], summary: Same as GET, responses: *recordingFile }
    post:
      tags: [recordings]
      summary: Compose a finished recording
      description: |
        Requires `record` in the recording's room. Queues the composed video, retries one that failed, or replaces one that has another
        layout. If the recording has or is getting one in this layout, nothing changes.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                layout: { type: string, enum: ["", grid, speaker], description: "Default: that of the last attempt, or else `grid`." }
            example: { layout: speaker }
      responses:
        "202":
          description: The recording. `composite` has the state and the progress.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/recording" }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/recordings/{recording}/thumbnails/{part}:
    parameters:
      - { $ref: "#/components/parameters/recording" }
      - { name: part, in: path, required: true, schema: { type: string }, description: The part's `n`. }
    get:
      tags: [recordings]
      summary: Download a file's thumbnail
      description: Requires the same access as the file. Parts with video have a thumbnail if the node has ffmpeg (`--record-ffmpeg`).
      parameters:
        - { name: key, in: query, schema: { type: string }, description: From the part's `thumbnail_url`. }
        - { name: until, in: query, schema: { type: string }, description: From the part's `thumbnail_url`. }
      responses: &thumbnail
        "200": { description: A JPEG of at most 480 by 480 pixels., content: { image/jpeg: {} } }
        "304": { description: The thumbnail has not changed. }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [recordings], summary: Same as GET, responses: *thumbnail }
    options: *options
  /v1/rooms/{room}/health:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get:
      tags: [rooms]
      summary: Show a room's health
      description: Requires `admin` in the room. Says whether the stream is healthy, and whose fault it is if not.
      responses: &healthResponses
        "200":
          description: The verdict, what the encoder sends, and the last five minutes.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/roomHealth" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, responses: *healthResponses }
    options: *options
  /v1/rooms/{room}/placement:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get:
      tags: [cluster]
      summary: Show a room's placement
      description: Requires `admin` in the room.
      responses: &placementResponses
        "200":
          description: The room's owner, to which publishers connect, and the edge nodes that relay its media to their viewers.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/placement" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [cluster], summary: Same as GET, responses: *placementResponses }
    options: *options
  /v1/rooms/{room}/move:
    parameters: [{ $ref: "#/components/parameters/room" }]
    post:
      tags: [cluster]
      summary: Move a room
      description: |
        Requires `admin` in the room. Media is not interrupted: the new owner receives it before taking over, and clients stay
        connected.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [to]
              properties:
                to: { type: string, maxLength: 64, description: The target node. }
                epoch: { type: integer, minimum: 0, description: "Move only if the room still has this epoch. 0 or omitted: unconditional." }
            example: { to: n2, epoch: 7 }
      responses:
        "200":
          description: The new owner and epoch.
          content:
            application/json:
              schema:
                type: object
                required: [owner, epoch]
                properties:
                  owner: { type: string, description: The node that now owns the room. }
                  epoch: { type: integer, description: The room's epoch after the move. It increases with every change of owner. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/cluster:
    get:
      tags: [cluster]
      summary: Show this node's view of the cluster
      description: Requires `admin` on `*`, like all routes under `/v1/cluster` and `/v1/nodes`.
      responses: &clusterResponses
        "200":
          description: The cluster's status.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/cluster" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [cluster], summary: Same as GET, responses: *clusterResponses }
    options: *options
  /v1/cluster/transfer:
    post:
      tags: [cluster]
      summary: Transfer leadership
      description: |
        Makes another voter the leader, which decides room ownership. Media is not affected. A draining node does this
        automatically. `{"to": "n2"}` selects the voter; without `to`, any voter is chosen.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                to: { type: string, maxLength: 64, description: "The name of a voter. Default: any." }
            example: { to: n2 }
      responses: *clusterResponses
    options: *options
  /v1/cluster/snapshot:
    get:
      tags: [cluster]
      summary: Back up the registry
      description: |
        Returns a consistent copy of this node's registry as a bbolt file: rooms with their settings and members, keys,
        revocations and room ownership. `sluice cluster recover --snapshot FILE` restores a cluster from it. The file contains the
        token signing keys, so keep it secret.
      responses: &snapshotResponses
        "200":
          description: The file.
          content:
            application/octet-stream:
              schema: { type: string, format: binary }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [cluster], summary: Same as GET, responses: *snapshotResponses }
    options: *options
  /v1/nodes:
    get:
      tags: [cluster]
      summary: List nodes
      parameters: *page
      responses: &nodesResponses
        "200":
          description: One page, sorted by name.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/node" } }
                  next: { $ref: "#/components/schemas/next" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [cluster], summary: Same as GET, parameters: *page, responses: *nodesResponses }
    options: *options
  /v1/nodes/{node}:
    parameters: [{ $ref: "#/components/parameters/node" }]
    get:
      tags: [cluster]
      summary: Show a node
      parameters: &nodeParameters
        - { name: direct, in: query, schema: { type: string, enum: ["0", "1", "false", "true"] }, description: "`1` forwards the request to that node, so that the response has its `version` and `memory`. Fails if the node is unreachable." }
      responses: &nodeResponses
        "200":
          description: The node.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/node" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [cluster], summary: Same as GET, parameters: *nodeParameters, responses: *nodeResponses }
    delete:
      tags: [cluster]
      summary: Remove a node
      description: Permanently removes a node, and its vote, from the cluster. Returns 409 `node-alive` if the node is not dead.
      parameters:
        - { name: force, in: query, schema: { type: string, enum: ["0", "1", "false", "true"] }, description: "`1` removes the node even if it is not dead, unless it is the only voter." }
      responses:
        "204": { description: The node was removed. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/nodes/{node}/drain:
    parameters: [{ $ref: "#/components/parameters/node" }]
    get:
      tags: [cluster]
      summary: Show drain progress
      parameters: &drainParameters
        - { name: watch, in: query, schema: { type: string, enum: ["0", "1", "false", "true"] }, description: "`1` streams the progress as server-sent `drain` events, with the same JSON, until the drain ends." }
      responses: &drainResponses
        "200":
          description: The drain's progress.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/drain" }
            text/event-stream:
              schema: { type: string }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [cluster], summary: Same as GET, parameters: *drainParameters, responses: *drainResponses }
    post:
      tags: [cluster]
      summary: Drain a node
      description: |
        Moves the node's rooms to other nodes without interrupting media. Sessions follow: immediately if the client can be asked
        to reconnect, otherwise shortly before the deadline. The node is not ready during the drain, and keeps running afterwards.
        SIGTERM drains the node and then stops it.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                deadline: { type: string, maxLength: 32, description: "Maximum duration, such as `300s`. Default: `--drain-deadline`." }
                publishers: { type: string, enum: [wait, kick], default: wait, description: "`kick` closes publishers that cannot be asked to reconnect as soon as their room has moved." }
            example: { deadline: 300s, publishers: wait }
      responses:
        "202":
          description: The drain has started.
          headers:
            Location: { required: true, schema: { type: string, format: uri }, description: The URL of the drain's progress. }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/drain" }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/nodes/{node}/undrain:
    parameters: [{ $ref: "#/components/parameters/node" }]
    post:
      tags: [cluster]
      summary: Cancel a drain
      description: The node accepts rooms and sessions again. Those that have moved do not move back.
      responses:
        "200":
          description: The drain's progress.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/drain" }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/analytics/summary:
    get:
      tags: [analytics]
      summary: Summarize the sessions of a time range
      description: |
        Covers all nodes, and the rooms in which the token has `admin`. The range is widened to whole minutes, or to whole UTC days where
        the minutes have expired. A node with `--analytics off` returns 404 `analytics-off`.
      parameters: &summaryParameters
        - { name: from, in: query, schema: { type: string }, example: 7d, description: "The start: an RFC 3339 time, a date in UTC, Unix seconds, or an age such as `90m`, `24h` or `7d`. Default: 24 hours before `to`." }
        - { name: to, in: query, schema: { type: string }, example: now, description: "The exclusive end, in the same forms. A date includes that day. Default: the end of the current minute." }
        - { name: room, in: query, schema: { $ref: "#/components/schemas/name" }, description: Count only this room. }
        - { name: by, in: query, schema: { type: string, enum: &groupings [room, node, region, country, client, device, protocol, minute, hour, day], default: room }, description: The dimension by which sessions are grouped. }
        - { name: limit, in: query, schema: { type: integer, minimum: 1, maximum: 12000 }, description: "The most items. Default: 1000, or 12000 for intervals and CSV." }
        - { name: format, in: query, schema: { type: string, enum: [json, csv], default: json } }
      responses: &summaryResponses
        "200":
          description: |
            The summary. CSV has a row for each item, and none for the totals.

            CSV follows RFC 4180. Its columns are named like the fields, such as `start_ms.p95` and `drop_causes.node-lost`, and null is an empty
            cell. A name that a spreadsheet would read as a formula, number, date or truth value gets a leading apostrophe. The headers
            `Sluice-Unreachable` and `Sluice-Truncated` replace the fields of those names.
          headers:
            Sluice-Unreachable: { schema: { type: string }, description: "For CSV: the nodes of `unreachable`, separated by commas. Omitted if there are none." }
            Sluice-Range: { schema: { type: string }, description: "For CSV: the start and end of the range, in RFC 3339 and separated by a slash." }
            Sluice-Truncated: { schema: { type: string, const: "true" }, description: "For CSV: there are more items than `limit`." }
            Content-Disposition: { schema: { type: string }, description: For CSV. }
          content:
            application/json:
              schema:
                type: object
                required: [from, to, by, resolution, unreachable, truncated, totals, items, advice]
                properties:
                  from: { type: string, format: date-time, description: The start of the range that was counted. }
                  to: { type: string, format: date-time, description: Its exclusive end. }
                  by: { type: string, enum: *groupings }
                  resolution: { type: string, enum: [minute, day], description: "With `day`, `by=minute` and `by=hour` give an item for each day." }
                  unreachable: { type: array, items: { type: string }, description: "Members that did not respond. The summary uses other nodes' copies of their figures, which may lack the latest sessions." }
                  truncated: { type: boolean, description: "There are more items than `limit`. The totals cover all." }
                  peak_is_bound: { type: boolean, description: "The range has too many sessions for exact peaks, so `peak_viewers` is an upper bound." }
                  totals: { $ref: "#/components/schemas/figures", description: "The figures of the whole range, including the items beyond `limit`." }
                  items:
                    type: array
                    description: Intervals in ascending order, without empty ones. Other items by minutes watched, descending.
                    items: { $ref: "#/components/schemas/figures" }
                  advice:
                    type: object
                    description: An explanation of each cause that appears in the totals.
                    additionalProperties:
                      type: object
                      required: [title, publisher, viewer]
                      properties:
                        title: { type: string }
                        publisher: { type: string, description: "The publisher's next step, or empty." }
                        viewer: { type: string, description: "The viewer's next step, or empty." }
            text/csv:
              schema: { type: string }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [analytics], summary: Same as GET, parameters: *summaryParameters, responses: *summaryResponses }
    options: *options
  /v1/webhooks:
    get:
      tags: [webhooks]
      summary: List endpoints and their status
      description: |
        Requires `admin` on `*`, like all webhook routes. Endpoints can be configured only with `--webhook-url`. The figures cover
        all nodes except those in `unreachable`.
      parameters: *page
      responses: &webhooksResponses
        "200":
          description: One page, sorted by `id`.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/webhookTotal" } }
                  unreachable: { $ref: "#/components/schemas/unreachable" }
                  next: { $ref: "#/components/schemas/next" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [webhooks], summary: Same as GET, parameters: *page, responses: *webhooksResponses }
    options: *options
  /v1/webhooks/dead:
    parameters:
      - &outboxNode { name: node, in: query, schema: { type: string }, description: "The node that holds the dead letters. Default: the node that receives the request." }
    get:
      tags: [webhooks]
      summary: List dead letters (abandoned deliveries)
      parameters: *page
      responses: &deadResponses
        "200":
          description: One page, sorted by endpoint and then in event order. It may have fewer than `limit` items.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/deadLetter" } }
                  next: { $ref: "#/components/schemas/next" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [webhooks], summary: Same as GET, parameters: *page, responses: *deadResponses }
    options: *options
  /v1/webhooks/dead/{letter}/replay:
    parameters: [*outboxNode, { name: letter, in: path, required: true, schema: { type: string }, description: The `id` from the list. }]
    post:
      tags: [webhooks]
      summary: Replay a dead letter
      description: |
        Queues the event with its original `webhook-id` and removes it from the dead letters, unless delivery is abandoned again.
      responses: &replayResponses
        "202":
          description: The events are queued for delivery.
          content:
            application/json:
              schema:
                type: object
                required: [replayed]
                properties:
                  replayed: { type: integer, minimum: 0, description: The number of events queued. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/webhooks/replay:
    parameters: [*outboxNode]
    post:
      tags: [webhooks]
      summary: Replay all dead letters
      responses: *replayResponses
    options: *options
  /v1/webhooks/test:
    post:
      tags: [webhooks]
      summary: Send a ping to every endpoint
      description: |
        Sends one `ping` event, without retries. Delivery of pending events resumes immediately for an endpoint that accepts it.
      responses:
        "200":
          description: The result for each endpoint.
          content:
            application/json:
              schema:
                type: object
                required: [items, next]
                properties:
                  items: { type: array, items: { $ref: "#/components/schemas/pong" } }
                  next: { $ref: "#/components/schemas/next" }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/publications/{publication}:
    parameters: [{ $ref: "#/components/parameters/room" }, { $ref: "#/components/parameters/publication" }]
    get:
      tags: [rooms]
      summary: Show a publication
      description: Requires `admin`.
      responses: &publicationResponses
        "200":
          description: The publication.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/publication" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, responses: *publicationResponses }
    patch:
      tags: [rooms]
      summary: Mute a publication or make it the program feed
      description: |
        A merge patch. Requires `moderate`. The node does not forward muted tracks to viewers. A mute lasts as long as the room,
        even if the publisher changes, and also applies to publications that the same participant starts later. `program: true`
        sets the room's `program` to this publication; false undoes that. A change of `muted` that the registry cannot store gets 503
        `registry-unavailable`, and holds only on the room's current node.
      requestBody:
        content:
          application/json: &publicationChangeBody
            schema: { $ref: "#/components/schemas/publicationChange" }
            example: { muted: { audio: true } }
          application/merge-patch+json: *publicationChangeBody
      responses: *publicationResponses
    options: *options
  /v1/rooms/{room}/publications/{publication}/thumbnail:
    parameters: [{ $ref: "#/components/parameters/room" }, { $ref: "#/components/parameters/publication" }]
    get:
      tags: [rooms]
      summary: Get a live thumbnail
      description: |
        Requires `moderate` or `admin`, and ffmpeg on the room's node. A picture is reused for a second.

        The errors are 404 `publication-not-found`; 409 `thumbnail-unavailable` if the video is missing, muted or too large, or has had
        no keyframe within 3 s; and 503 `transcoder-unavailable` if ffmpeg is missing or fails, or too many thumbnails are requested.
      responses: &liveThumbnail
        "200": { description: A JPEG of at most 320 by 320 pixels., content: { image/jpeg: {} } }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, responses: *liveThumbnail }
    options: *options
  /v1/rooms/{room}/direct:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get:
      tags: [rooms]
      summary: Show the state of a peer-to-peer call
      description: Requires `moderate` or `admin`. The room's field `direct` allows peer-to-peer calls; see docs/meetings.md#peer-to-peer-calls.
      responses: &directResponses
        "200":
          description: The mode, its reason and limit, and the peers' last reports.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/directStatus" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, responses: *directResponses }
    options: *options
  /v1/rooms/{room}/direct/reports:
    parameters: [{ $ref: "#/components/parameters/room" }]
    post:
      tags: [rooms]
      summary: Report as a peer of a peer-to-peer call
      description: |
        Requires the same grants as the room's events, and the `participant_key` of the client's stream. The client is a peer for the next 20 seconds.
        The event `direct.changed` has the result. The errors are 409 `direct-off` and `not-a-participant`, and 429 beyond one report a second.
      parameters: [*participantKey, *eventTicket]
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                publications: { type: [array, "null"], maxItems: 4, items: { $ref: "#/components/schemas/name" }, description: The client's publications that it can send peer-to-peer. }
                uplink: { type: integer, minimum: 0, maximum: 10000000000, description: The estimated capacity in bit/s; 0 if unknown. }
                bitrate: { type: integer, minimum: 0, maximum: 10000000000, description: "What the client sends to one receiver, in bit/s." }
                rtt_ms: { type: number, minimum: 0, maximum: 60000, description: "The longest round-trip time of the client's connections to peers and to the node, in milliseconds." }
                loss: { type: number, minimum: 0, maximum: 1, description: "The fraction of the client's outgoing packets that was recently lost, on its worst connection." }
                paths: { type: [array, "null"], maxItems: 16, items: { $ref: "#/components/schemas/directPath" }, description: Other publications arrive through the gateway. }
            example: { publications: [ann], uplink: 4100000, bitrate: 620000, rtt_ms: 18, loss: 0, paths: [{ publication: bob, path: direct, cause: connected }] }
      responses:
        "204": { description: The report was accepted. }
        default: { $ref: "#/components/responses/problem" }
    options: *options
  /v1/rooms/{room}/direct/stats:
    parameters: [{ $ref: "#/components/parameters/room" }]
    post:
      tags: [rooms]
      summary: Report the quality of a publication that arrives peer-to-peer
      description: |
        Requires the same grants as the room's events, and the `participant_key` of the client's stream. It starts and ends a viewer's
        session as the reports of HLS do. The errors are 409 `direct-off` and `not-a-participant`, and 429 beyond the limits of `playerReport`.
      parameters: [*participantKey, *eventTicket]
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/playerReport" }
            example: { player: 0b7e55c1a9f2486d93c4, publication: bob, played_ms: 0, width: 640, height: 360, device: phone }
      responses: *receipt
    options: *options
  /v1/rooms/{room}/mix:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get:
      tags: [rooms]
      summary: Show the state of the mix
      description: Requires `moderate` or `admin`. The room's field `mix` configures it.
      responses: &mixResponses
        "200":
          description: The state of the mix and of its sources.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/mixStatus" }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [rooms], summary: Same as GET, responses: *mixResponses }
    options: *options
  /healthz:
    get:
      tags: [operation]
      summary: Check that the process is running
      security: []
      responses: &text
        "200": { description: The check passed., content: { text/plain: { schema: { type: string } } } }
        "503": { description: The check failed., content: { text/plain: { schema: { type: string } } } }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *text }
    options: *options
  /readyz:
    parameters:
      - name: quorum
        in: query
        allowEmptyValue: true
        description: If present, the check also fails while the node is cut off from the majority of the cluster.
        schema: { type: string }
    get: { tags: [operation], summary: Check that the node accepts new sessions, security: [], responses: *text }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *text }
    options: *options
  /startupz:
    get: { tags: [operation], summary: Check that the node has loaded the registry, security: [], responses: *text }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *text }
    options: *options
  /openapi.yaml:
    get:
      tags: [operation]
      summary: Download the OpenAPI document
      security: []
      responses: &document
        "200": { description: The document., content: { application/yaml: { schema: { type: string } } } }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *document }
    options: *options
  /problems/{name}:
    parameters: [{ name: name, in: path, required: true, schema: { type: string } }]
    get:
      tags: [operation]
      summary: Explain a problem type or session cause
      security: []
      responses: &html
        "200": { description: An HTML page., content: { text/html: { schema: { type: string } } } }
        "304": { description: The page has not changed. }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *html }
    options: *options
  /:
    get: { tags: [operation], summary: "Start page, with the live rooms", security: [], responses: *html }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *html }
    options: *options
  /play:
    get: { tags: [operation], summary: "Start page, same as /", security: [], responses: *html }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *html }
    options: *options
  /play/{room}:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get: { tags: [operation], summary: Player page, security: [], responses: *html }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *html }
    options: *options
  /embed/{room}:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get: { tags: [operation], summary: Player for an iframe on any site, security: [], responses: *html }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *html }
    options: *options
  /publish:
    get: { tags: [operation], summary: "Start page, same as /", security: [], responses: *html }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *html }
    options: *options
  /publish/{room}:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get: { tags: [operation], summary: "Page that publishes a camera, microphone or screen", security: [], responses: *html }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *html }
    options: *options
  /meet:
    get: { tags: [operation], summary: "Start page, same as /", security: [], responses: *html }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *html }
    options: *options
  /meet/{room}:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get: { tags: [operation], summary: "Call page, where each participant publishes and plays the others", security: [], responses: *html }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *html }
    options: *options
  /wall:
    get:
      tags: [operation]
      summary: Page that shows the cameras of several rooms
      security: []
      parameters: &wallParameters
        - { name: rooms, in: query, schema: { type: string }, description: "Entries `ROOM` or `ROOM/PUBLICATION`, separated by commas. The page shows at most 64 tiles. Default: it asks for the rooms." }
      responses: *html
    head: { tags: [operation], summary: Same as GET, security: [], parameters: *wallParameters, responses: *html }
    options: *options
  /recordings:
    get:
      tags: [operation]
      summary: Redirect to the admin page's tab of all recordings
      security: []
      responses: &allRecordingsResponses
        "302":
          description: "`Location` names `/admin?view=recordings`, as a relative URL."
          headers:
            Location: { required: true, schema: { type: string } }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *allRecordingsResponses }
    options: *options
  /recordings/{room}:
    parameters: [{ $ref: "#/components/parameters/room" }]
    get: { tags: [operation], summary: "Page that starts, lists and plays a room's recordings", security: [], responses: *html }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *html }
    options: *options
  /call:
    get: { tags: [operation], summary: Page that places and answers calls, security: [], responses: *html }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *html }
    options: *options
  /admin:
    get: { tags: [operation], summary: "Admin page, with rooms, nodes, webhooks and revocations", security: [], responses: *html }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *html }
    options: *options
  /assets/{path}:
    parameters: [{ name: path, in: path, required: true, schema: { type: string } }]
    get:
      tags: [operation]
      summary: Static files of the pages
      security: []
      responses: &asset
        "200": { description: The file. }
        "304": { description: The file has not changed. }
        default: { $ref: "#/components/responses/problem" }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *asset }
    options: *options
  /client/v1/sluice.js:
    get: { tags: [operation], summary: Browser client as an ES module for any origin, security: [], responses: *asset }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *asset }
    options: *options
  /client/v1/player.js:
    get: { tags: [operation], summary: Player of the browser client alone, security: [], responses: *asset }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *asset }
    options: *options
  /client/v1/sluice.d.ts:
    get: { tags: [operation], summary: TypeScript declarations of the browser client, security: [], responses: *asset }
    head: { tags: [operation], summary: Same as GET, security: [], responses: *asset }
    options: *options
components:
  securitySchemes:
    bearer: { type: http, scheme: bearer, description: "The token may also be the password of Basic credentials, or their user name if the password is empty. Browsers must use Bearer under `/v1`." }
  parameters:
    room: { name: room, in: path, required: true, schema: { $ref: "#/components/schemas/name" } }
    node: { name: node, in: path, required: true, schema: { type: string, maxLength: 64 }, description: "A node name, or `self` for the node that receives the request." }
    publication: { name: publication, in: path, required: true, schema: { $ref: "#/components/schemas/name" } }
    recording: { name: recording, in: path, required: true, schema: { type: string }, description: The recording ID. }
    session: { name: session, in: path, required: true, schema: { type: string }, description: "The last segment of the 201's `Location`, in the form `node.secret`. Keep it secret." }
  responses:
    problem:
      description: An error and its remedy.
      headers:
        Retry-After: { schema: { type: integer, minimum: 1 }, description: Seconds. }
        WWW-Authenticate: { schema: { type: string } }
        Allow: { schema: { type: string } }
        Accept-Post: { schema: { type: string } }
        Accept-Patch: { schema: { type: string } }
        Sluice-Access: *access
        Sluice-Fallback: *fallback
        Sluice-Encryption: *encryption
      content:
        application/problem+json:
          schema: { $ref: "#/components/schemas/problem" }
        text/html:
          schema: { type: string }
  schemas:
    roomInfo:
      type: object
      additionalProperties: false
      required: [name, title, poster, live, audience]
      properties:
        name: { $ref: "#/components/schemas/name" }
        title: { type: string, description: Plain text; empty if there is none. }
        poster: { type: string, description: The URL of an image; empty if there is none. }
        live: { type: boolean }
        audience: { type: integer, minimum: 0, description: "WebRTC, RTSP and, while the room is live, self-reported HLS viewers." }
        dvr: { type: boolean, description: "Only in `/v1/rooms/{room}/info`: whether the room has DVR." }
        captions: { type: string, description: "Only in `/v1/rooms/{room}/info`, and only if the room has `captions`: their language." }
        faults:
          type: object
          description: "Only in `/v1/rooms/{room}/info`, and only if the node cannot convert what an encoder or a source sends. `no-ffmpeg`: the room's node has no ffmpeg. `not-converted`: the format is unsupported, or the conversion is off or fails."
          additionalProperties: false
          properties:
            audio: { type: string, enum: [no-ffmpeg, not-converted], description: Why viewers get no sound. }
            video: { type: string, enum: [no-ffmpeg, not-converted], description: Why WebRTC viewers get no video of a stream with B-frames. }
      example: { name: demo, title: Town hall, poster: "https://example.org/hall.jpg", live: true, audience: 42 }
    storedVideo:
      type: object
      additionalProperties: false
      required: [bytes, from, to]
      properties:
        bytes: { type: integer }
        from: { type: [string, "null"], format: date-time, description: "The time of the oldest video, or `null` if there is none." }
        to: { type: [string, "null"], format: date-time, description: "The end of the newest file. Unlike a span, that includes the filler for a publisher that did not return." }
    roomStorage:
      type: object
      additionalProperties: false
      required: [room, exists, dvr, recordings, orphans]
      properties:
        room: { type: string }
        title: { type: string, description: "That of the room, if it exists." }
        exists: { type: boolean, description: The registry has a permanent room of this name. }
        dvr: { $ref: "#/components/schemas/storedVideo", description: "The room's DVR video on all nodes and in the store, without orphans." }
        orphans: { $ref: "#/components/schemas/storedVideo", description: "DVR video that is stored under the room's name, but that the registry does not know." }
        recordings:
          type: object
          description: The room's recordings on all nodes and in the store. One that is in both places counts once.
          additionalProperties: false
          required: [count, bytes]
          properties:
            count: { type: integer }
            bytes: { type: integer }
    nodeStorage:
      type: object
      additionalProperties: false
      required: [node, dvr_bytes, dvr_limit_bytes, dvr_free_bytes, dvr_disk_bytes, recordings_free_bytes]
      properties:
        node: { type: string }
        dvr_bytes: { type: integer, description: "The size of `--dvr-dir`, with its orphans." }
        dvr_limit_bytes: { type: integer, description: The size beyond which the node evicts video. }
        dvr_free_bytes: { type: [integer, "null"], description: "The free space on the disk of `--dvr-dir`, if the system reports it." }
        dvr_disk_bytes: { type: [integer, "null"], description: "The size of that disk, if it is known." }
        recordings_free_bytes: { type: [integer, "null"], description: "The free space on the disk of `--record-dir`, if the system reports it." }
    span:
      type: object
      additionalProperties: false
      description: A continuous range of a room's DVR video.
      required: [from, to, open, audience, bytes]
      properties:
        from: { $ref: "#/components/schemas/time" }
        to: { $ref: "#/components/schemas/time" }
        open: { type: boolean, description: "Whether it may grow, which includes the room's `reconnect_window`." }
        audience: { type: string, enum: [public, private, locked], description: Who had access to the room when the video was recorded. }
        bytes: { type: integer, description: "The size of its files, with all renditions. Of a file that is partly expired or erased, only the estimated rest counts." }
      example: { from: "2030-01-31T18:00:00.000Z", to: "2030-01-31T19:02:10.500Z", open: false, audience: public, bytes: 1212000000 }
    playerReport:
      type: object
      description: |
        At most 1024 bytes. The counters are totals since the session began. WHEP sessions ignore the last four fields.

        The response says when to send the next report: 5 to 20 s, by the node's audience. Stop at an interval of 0, and at 404. Do not retry
        a report; a lost or repeated one does no harm. Send the last one when playback ends and on `pagehide`, with `navigator.sendBeacon`, or with `fetch`
        and `keepalive` if it needs a token. The body may be `text/plain`. It still counts within 2 s after the session's `DELETE`.
        Report a peer-to-peer session only while its publication has no WHEP session in the same page, or the minutes count twice.
        A node accepts one report a second for each session, and 50,000 sessions of HLS and peer-to-peer calls, with 2,000 for each address.
      additionalProperties: false
      properties:
        first_frame_ms: { type: number, minimum: 0, maximum: 300000, description: "From the start of connecting to the first frame; 0 if unknown." }
        played_ms: { type: number, minimum: 0, maximum: 31536000000, description: "The time spent playing, including freezes." }
        freezes: { type: integer, minimum: 0, maximum: 100000000, description: How often the video has frozen since the session began. }
        freeze_ms: { type: number, minimum: 0, maximum: 31536000000, description: At most `played_ms`. }
        width: { type: integer, minimum: 0, maximum: 16384, description: "Of the current video, together with `height`." }
        height: { type: integer, minimum: 0, maximum: 16384 }
        device: { type: string, enum: [desktop, phone, tablet, tv, other], description: "The kind of device, for analytics. Default: that of an earlier report, or else a guess from `User-Agent`." }
        player: { type: string, pattern: "^[A-Za-z0-9_-]{16,64}$", description: A random ID for the session. Required for HLS and peer-to-peer calls. }
        publication: { $ref: "#/components/schemas/name", description: "The publication that an HLS or peer-to-peer session plays, for analytics." }
        continued: { type: boolean, description: Whether an earlier report of the session was accepted. }
        final: { type: boolean, description: Ends the session. }
    unreachable: { type: array, items: { type: string }, description: "Nodes that did not respond in time, so their items are missing. Omitted if empty." }
    figures:
      type: object
      required: [publisher_sessions, viewer_sessions, peak_viewers, minutes_watched, minutes_published, bytes_sent, bytes_received, start_ms, freezes, freeze_ratio, layer_changes, drops, drop_causes, trouble_causes, layer_causes]
      properties:
        key: { type: string, description: "Only in items: the room, node or other value, empty if it is unknown, or the start of the interval." }
        publisher_sessions: { type: integer, description: Publishers that started. A session that a drain moved counts once. }
        viewer_sessions: { type: integer, description: Viewers that started. }
        peak_viewers: { type: integer, description: The most viewers in any one second. }
        minutes_watched: { type: number, description: The sum of the time that viewers were connected. HLS and peer-to-peer sessions add the playing time that their players report. }
        minutes_published: { type: number, description: The sum of the time that publishers were connected. }
        bytes_sent: { type: integer, description: "RTP payload sent to viewers, without headers, retransmission streams and HLS." }
        bytes_received: { type: integer, description: RTP payload received from publishers. }
        start_ms:
          type: object
          description: The time to the first frame, as players report it. The percentiles are null without reports.
          required: [count, p50, p95, p99]
          properties:
            count: { type: integer, description: The number of sessions that reported a time. }
            p50: { type: [integer, "null"], description: "The median in milliseconds, accurate to 2 %." }
            p95: { type: [integer, "null"], description: "The 95th percentile, in milliseconds." }
            p99: { type: [integer, "null"], description: "The 99th percentile, in milliseconds." }
        freezes: { type: integer, description: As players report them. }
        freeze_ratio: { type: [number, "null"], description: The fraction of the reported playing time in which video was frozen. null without reports. }
        layer_changes: { type: integer, description: How often viewers switched to another layer or to audio only. }
        drops: { type: integer, description: Sessions that ended because of a failure. }
        drop_causes: { type: object, additionalProperties: { type: integer }, description: "`drops` by the cause that ended the session." }
        trouble_causes: { type: object, additionalProperties: { type: integer }, description: "How often a running session got a problem, by cause." }
        layer_causes: { type: object, additionalProperties: { type: integer }, description: "`layer_changes` by cause, with the values of a session's `layer.cause`." }
    cluster:
      type: object
      required: [id, leader, term, quorum, voters, applied, version_skew]
      properties:
        id: { type: string }
        leader: { type: [string, "null"], description: The leader's name. null if unknown; rooms can then be neither opened nor moved. }
        term: { type: integer, description: The leader's Raft term. }
        quorum: { type: boolean, description: Whether the registry accepts writes. }
        voters: { type: array, items: { type: string }, description: "The names of the voting nodes, of which a quorum needs a majority." }
        regions: { type: object, additionalProperties: { type: array, items: { type: string } }, description: "The nodes of each region, without dead ones. Omitted if no node has a region." }
        applied: { type: integer, description: Index of the last change that this node has applied. }
        version_skew: { type: integer, minimum: 0, description: Difference in registry version between the oldest and the newest running node. }
    node:
      type: object
      required: [id, url, role, state, heard, inc, load, full, rooms, sessions]
      properties:
        id: { type: string }
        url: { type: string, description: The node's own public URL. Empty if it is reached through other nodes. }
        region: &nodeRegion { type: string, description: "The node's `--region`. Omitted if it has none." }
        role: { type: string, enum: [voter, member], description: A `voter` counts towards the quorum; a `member` does not. }
        state: { type: string, enum: [up, draining, dead], description: "`up`: it accepts new rooms. `draining`: it accepts none, and keeps its rooms until they are moved. `dead`: other nodes can take over its rooms." }
        heard: { type: boolean, description: "Whether the node has reported its load recently. If false, ignore `load`, `full`, `rooms` and `sessions`." }
        inc: { type: integer, description: Incarnation; changes at every start. }
        load: { type: number, minimum: 0, description: Fraction of the node's capacity in use. }
        full: { type: boolean, description: Whether the node refuses new sessions because of load. }
        rooms: { type: integer, description: The number of rooms that the node owns. A relayed room counts only on its owner. }
        sessions: { type: integer, description: The number of connected publishers and viewers on the node. HLS viewers have no session. }
        version: { type: string, description: "The node's release, as `sluice version` prints it. Present only for the node that responds; see `direct`." }
        reload_error: { type: string, description: "Why the last reload of the configuration failed, so that the previous one applies. Present only after a failure, and for the node that responds." }
        overload: { type: string, description: "Why the node gives its rooms the verdict `node`. Present only while it does, and for the node that responds." }
        history:
          type: object
          description: The last five minutes, with one value for each second, oldest first. They are 0 while the node has no sessions. Present only for the node that responds, and not in lists.
          required: [end, load, received, sent]
          properties:
            end: { $ref: "#/components/schemas/time", description: The time of the last value. }
            load: { type: array, items: { type: number }, description: The fraction of the node's capacity in use. }
            received: { type: array, items: { type: integer }, description: "The media from publishers and other nodes, in bit/s." }
            sent: { type: array, items: { type: integer }, description: "The media to viewers of WebRTC and HLS, in bit/s." }
        memory:
          type: object
          description: The memory that the node holds for its clients. Present only for the node that responds, and not in lists.
          required: [usage, rooms]
          properties:
            usage: { type: number, minimum: 0, description: "Fraction of the memory for clients that is in use. Above 0.8, the client that uses the most has its caches reduced, then its new requests refused, and is finally disconnected." }
            rooms:
              type: array
              description: The five rooms that use the most memory, including their ffmpeg processes, largest first.
              items: { type: object, required: [name, bytes], properties: { name: { type: string }, bytes: { type: integer } } }
    drain:
      type: object
      required: [phase, rooms_left, sessions_left, plain_publishers, eta_s]
      properties:
        phase: { type: string, enum: [none, moving, leaving, closing, drained], description: "`none`: the node is not draining. `moving`: rooms are moving to other nodes. `leaving`: sessions are reconnecting. `closing`: the remaining sessions are being closed. `drained`: the drain has finished or reached its deadline." }
        rooms_left: { type: integer, description: The number of rooms that the node still owns. }
        sessions_left: { type: integer, description: "The number of sessions that the drain still waits for. In the phase `none`, all of the node's sessions." }
        plain_publishers: { type: integer, description: Publishers that cannot be asked to reconnect. }
        eta_s: { type: integer, description: Seconds until the deadline. }
    roomHealth:
      type: object
      required: [verdict, evidence, encoder, viewers, history]
      properties:
        verdict: { type: string, enum: [good, offline, encoder, node, viewers], description: "`encoder` includes its link. `viewers` needs at least one in 20 with a poor link, or who cannot decode the video. One viewer who cannot decode counts only if there is no other." }
        evidence: { type: string, description: "What was seen, as a sentence." }
        remedy: { type: string, description: Omitted if the verdict is `good`. }
        cause: { type: string, description: "The cause of `session`, or `decode-failed` with the verdict `viewers`." }
        session: { type: string, description: "The publisher that has the problem, if any." }
        node: { type: string, description: "The node that is overloaded, if any." }
        repaired: { type: boolean, description: "True if the packets that the encoder's link loses are sent again in time, so that viewers notice nothing. Omitted otherwise." }
        encoder:
          type: [object, "null"]
          description: The program, or else the first live publication. Null while the room is offline.
          required: [publication, video, audio]
          properties:
            publication: { type: string }
            protocol: { type: string, description: The `protocol` of the publisher's session. Omitted until its node has reported it. }
            video:
              type: [object, "null"]
              required: [codec, width, height, fps, bitrate, keyframe_interval_ms]
              properties:
                codec: { type: string }
                width: { type: integer, description: "Of the best layer, in pixels; 0 if unknown." }
                height: { type: integer, description: "Of the best layer, in pixels; 0 if unknown." }
                fps: { type: number, description: "The frame rate of the best layer, over the last 2 s." }
                bitrate: { type: integer, description: "In bit/s, of all the encoder's layers." }
                keyframe_interval_ms: { type: integer, description: 0 before the second keyframe. }
            audio:
              type: [object, "null"]
              required: [codec, bitrate]
              properties:
                codec: { type: string, description: "As the encoder sends it, before any conversion." }
                bitrate: { type: integer, description: In bit/s. }
        viewers:
          type: object
          required: [connected, struggling]
          properties:
            connected: { type: integer, description: Viewers with a session on any node. HLS has none. }
            struggling: { type: integer, description: Those whose own link has a problem. }
            not_decoding: { type: integer, description: Those who receive the video and cannot decode it. }
        history:
          type: object
          description: Up to 300 values, one for each second, oldest first. They begin again when the room moves to another node.
          required: [end, bitrate, fps, gap_ms, loss, audience]
          properties:
            end: { type: [string, "null"], format: date-time, description: The time of the last value. }
            bitrate: { type: array, items: { type: integer }, description: "The encoder's, in bit/s." }
            fps: { type: array, items: { type: number }, description: The frame rate of the encoder's best layer; 0 without video. }
            gap_ms: { type: array, items: { type: integer }, description: The length of an interruption that ended in that second. }
            loss: { type: array, items: { type: number }, description: "The fraction of the encoder's packets that was lost, including those that were recovered." }
            audience: { type: array, items: { type: integer }, description: The room's `audience`. }
    placement:
      type: object
      required: [owner, epoch, prev, edges, depth]
      properties:
        owner: { type: string, description: The node that receives the room's publishers. }
        region: { type: string, description: "The owner's region. Omitted if it has none." }
        epoch: { type: integer, description: Increases with every change of owner. }
        prev: { type: [string, "null"], description: The previous owner. }
        edges:
          type: array
          description: "The nodes that pull the room from another node. After a move, they include the owner while publishers remain on the previous one."
          items:
            type: object
            required: [node, from, active, depth]
            properties:
              node: { type: string }
              region: *nodeRegion
              from: { type: array, items: { type: string }, description: The nodes from which this edge pulls media. }
              active: { type: boolean, description: "Always true, because only nodes that pull the room are listed." }
              depth: { type: integer, description: "Distance from the publishers, in nodes." }
        depth: { type: integer, description: The largest `depth` of the edges; 0 if there are none. }
        unreachable: { $ref: "#/components/schemas/unreachable" }
    revocation:
      type: object
      required: [id, expires]
      properties:
        id: { type: string }
        token_id: { type: string, description: Only the token with this ID is revoked. Omitted if the ID is not a criterion. }
        identity: { type: string, description: Only the tokens of this identity are revoked. Omitted if the identity is not a criterion. }
        room: { $ref: "#/components/schemas/name", description: The tokens are revoked only in this room. Omitted for all rooms. }
        before: { $ref: "#/components/schemas/time", description: Only tokens issued before this time are revoked. Omitted if the issue time is not a criterion. }
        sessions: { type: integer, description: "Only in the response to `POST`: the number of sessions that it has ended, on all nodes but those in `unreachable`. HLS viewers have none." }
        unreachable: { $ref: "#/components/schemas/unreachable" }
        expires:
          description: When the revocation ends; null for never.
          oneOf: [{ $ref: "#/components/schemas/time" }, { type: "null" }]
    name: { type: string, pattern: "^[A-Za-z0-9_-][A-Za-z0-9._-]{0,63}$" }
    next: { type: [string, "null"], description: The cursor of the next page; null on the last page. }
    time: { type: string, pattern: "^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}\\.[0-9]{3}Z$" }
    problem:
      type: object
      required: [type, title, status, detail, request_id]
      properties:
        type: { type: string, pattern: "^/problems/[a-z-]+$", description: Identifies the kind of error. It is also the path of the page that explains it. }
        title: { type: string, description: A summary that is the same for all errors of this `type`. }
        status: { type: integer, minimum: 400, maximum: 599 }
        detail: { type: string, description: "What went wrong in this request, or else the remedy for the `type`." }
        request_id: { type: string, description: The same as the response's `X-Request-Id` header. }
        advice:
          description: What to tell a viewer, a publisher or a participant. Only some types have it.
          type: object
          required: [title, detail]
          properties:
            title: { type: string }
            detail: { type: string }
            next: { type: string, description: What the user can do. Omitted where waiting helps. }
            ask_token: { type: boolean, description: Another token or a password may help. }
        publications: { type: array, items: { type: string }, description: "Only in `not-live`: the live publications, if none is the program feed. Omitted for anonymous viewers of a public room." }
    roomGrants: { type: array, minItems: 1, items: { type: string, enum: [publish, subscribe] } }
    streamKey:
      type: object
      required: [id, room, name, identity, creator, created]
      properties:
        id: { type: string }
        room: { $ref: "#/components/schemas/name" }
        name: { type: string, description: The label that the key was created with; empty if there is none. }
        identity: { type: string, description: The identity of the key's sessions. }
        creator: { type: string, description: The identity that created the key. }
        created: { $ref: "#/components/schemas/time" }
        secret: { type: string, description: "The bearer token of WHIP, or the key of RTMP and SRT. Only in the response to the POST." }
    invite:
      type: object
      required: [id, room, name, created, expires, grants]
      properties:
        id: { type: string }
        room: { $ref: "#/components/schemas/name" }
        name: { type: string, description: The label that the invite was created with; empty if there is none. }
        creator: { type: string, description: The identity that created the invite. }
        created: { $ref: "#/components/schemas/time" }
        expires: { $ref: "#/components/schemas/time" }
        grants: { $ref: "#/components/schemas/roomGrants", description: The grants that a join with this invite gives. }
        secret: { type: string, description: The `invite` value for a join. Only in the response to the POST. }
        urls:
          type: object
          description: Links with the secret in the fragment. Only in the response to the POST.
          properties:
            meet: { type: string, format: uri }
            play: { type: string, format: uri }
            publish: { type: string, format: uri }
            embed: { type: string, format: uri }
    roomChange:
      type: object
      additionalProperties: false
      properties:
        name: { type: [string, "null"], pattern: "^[A-Za-z0-9_-][A-Za-z0-9._-]{0,63}$", description: It can be set only when the room is created. }
        title: { type: [string, "null"], maxLength: 128, description: "Plain text that viewers see in place of the name. At most 128 bytes." }
        poster: { type: [string, "null"], maxLength: 1024, pattern: "^(https?://.+)?$", description: "The URL of an image for the player, the start page and link previews. The node never fetches it." }
        listed: { type: [boolean, "null"], description: "Whether the start page and `/v1/streams` show the room while it is public." }
        wait: { type: [boolean, "null"], description: Whether viewers may connect before the publisher. }
        conflict: { type: [string, "null"], enum: [reject, replace, null], description: How to handle a second publisher on a live publication. }
        max_publications: { type: [integer, "null"], minimum: 0, maximum: 1000000, description: "The most publications in the room. 0: the node's default." }
        max_viewers: { type: [integer, "null"], minimum: 0, maximum: 1000000, description: "The most WebRTC and RTSP viewers on each node. 0: the node's default." }
        history: { type: [integer, "null"], minimum: -1, maximum: 1000, description: "Number of messages kept for later readers. 0: the node's default; -1: none." }
        password: { type: [string, "null"], maxLength: 1024, description: "The password for `join`; never returned. Changing it ends the tokens and sessions of the old one. null: none." }
        members:
          type: [array, "null"]
          maxItems: 1000
          items: { type: string, minLength: 1, maxLength: 128 }
          description: "Identities that need no password, and whose publication names are reserved. See `member_proof`."
        member_proof: { type: [string, "null"], enum: ["", token, name, null], description: "`token`: members need a token, and guests cannot use a member's identity. `name`: the identity alone is enough, so each name is a password. Default: `--member-proof`." }
        guests: { type: [array, "null"], minItems: 1, items: { type: string, enum: [publish, subscribe] }, description: "The grants that the password or an invite gives. Removing one ends the sessions that need it. Default: `subscribe`." }
        public: { type: [boolean, "null"], description: Whether playing is allowed without a token. All other access is unchanged. }
        record: { type: [string, "null"], enum: ["", "off", auto, null], description: "`auto` records every publication. Default: `off`." }
        program: { type: [string, "null"], pattern: "^([A-Za-z0-9_-][A-Za-z0-9._-]{0,63})?$", description: "The publication for viewers that name none. Only `backup` replaces it, and anonymous viewers get only what is on air and the mix. null: `main`, then the mix, or else the oldest publication, which stays on air while it is live." }
        program_audio: { type: [string, "null"], pattern: "^([A-Za-z0-9_-][A-Za-z0-9._-]{0,63})?$", description: "The publication that supplies the program feed's audio while it is live. null: the program feed's own audio." }
        backup: { type: [string, "null"], pattern: "^([A-Za-z0-9_-][A-Za-z0-9._-]{0,63})?$", description: "The publication that replaces the program feed after 1 s without media, until the program feed has sent steadily for 10 s." }
        mix:
          type: [object, "null"]
          additionalProperties: false
          description: "Composes publications into a new one, with mixed audio; needs ffmpeg. Its fields are merged too. null: no mix."
          properties:
            name: { type: [string, "null"], pattern: "^([A-Za-z0-9_-][A-Za-z0-9._-]{0,63})?$", description: "The resulting publication. Default: `mix`." }
            layout: { type: [string, "null"], enum: ["", grid, pip, null], description: "`pip` shows the first source large. Default: `grid`." }
            sources: { type: [array, "null"], maxItems: 9, uniqueItems: true, items: { $ref: "#/components/schemas/name" }, description: "Default: all live publications." }
            height: { type: [integer, "null"], minimum: 0, maximum: 1080, description: "In pixels: an even number from 180. Default: 720." }
        transcode: { type: [string, "null"], enum: ["", "off", auto, null], description: "`auto` adds smaller renditions and other codecs while the room is watched; needs ffmpeg. Default: `off`." }
        hls: { type: [boolean, "null"], description: Whether the program feed is also served as low-latency HLS. }
        dvr:
          type: [object, "null"]
          additionalProperties: false
          description: "Stores the room's HLS for rewinding, replay and clips (docs/rewind.md). It requires `hls`. Its fields are merged too. null: off, which erases what was stored."
          properties:
            keep: { type: [integer, "null"], minimum: 60, maximum: 2678400, description: "How long video is kept, in seconds. A lower number erases older video. Default: 7200. null restores the default only if that is longer." }
            viewers: { type: [boolean, "null"], description: "Whether viewers may rewind and replay DVR video. Otherwise that requires `record`. Default: false." }
        reconnect_window: { type: [integer, "null"], minimum: 30, maximum: 1800, description: "How many seconds HLS, destinations and recordings continue without a publisher. Default: 30." }
        captions: { type: [string, "null"], pattern: "^([A-Za-z]{2,3}(-[A-Za-z0-9]{2,8}){0,3})?$", description: "The language of the CEA-608 captions in the video, such as `en`. HLS then declares them as channel CC1. null: none." }
        rtsp: { type: [boolean, "null"], description: "Whether viewers may play by RTSP, on nodes with `--rtsp`. Turning it off ends their sessions." }
        latency: { type: [string, "null"], enum: ["", auto, lowest, smooth, null], description: "For new WHEP sessions without a `budget`: `lowest` shows each frame at once, and `smooth` buffers against jitter. Default: `auto`, which leaves it to the player." }
        direct: { type: [string, "null"], enum: ["", "off", auto, null], description: "`auto` lets small calls connect peer-to-peer, which reveals the participants' addresses to each other. Default: `off`." }
        waiting_room: { type: [boolean, "null"], description: Whether a moderator admits each participant. }
        e2ee: { type: [boolean, "null"], description: "Whether clients encrypt the media end to end. It excludes `record`, `transcode`, `hls`, `rtsp` and `mix` (409 `room-encrypted`), and cannot change while the room has a publisher or a running recording (409 `room-in-use`)." }
        locked: { type: [boolean, "null"], description: "If true, only moderators may join, start a session, or use the room's events and messages. Current participants are not affected." }
        protected: { type: [boolean, "null"], description: Read-only. Such fields are accepted so that the body of a GET can be sent back; changing one returns 422. Ignored if `password` is set. }
        created: { type: [string, "null"], description: "Read-only. If present, the body is treated as the response of a GET that is being sent back: `warnings`, `on_air` and `audience` are then ignored, as are `live`, `publications` and `viewers` while the room is in use. A POST of such a body ignores all read-only fields except `protected`." }
        warnings: { type: [array, "null"], items: { type: [string, "null"] }, description: Read-only. }
        on_air: { type: [object, "null"], description: Read-only. }
        live: { type: [boolean, "null"], description: Read-only. }
        health: { type: [string, "null"], description: Read-only. }
        publications: { type: [integer, "null"], description: Read-only. }
        viewers: { type: [integer, "null"], description: Read-only. }
        audience: { type: [integer, "null"], description: Read-only. }
        urls: { type: [object, "null"], description: "Read-only, with the fields of a room's `urls`." }
    recording:
      type: object
      required: [id, state, room, layers, auto, started, duration_ms, bytes, interrupted, complete, parts, store, nodes]
      properties:
        id: { type: string }
        state: { type: string, enum: [recording, finishing, ready, uploading, stored, failed], description: "The files can be played in `ready`, `uploading` and `stored`." }
        room: { type: string, description: Empty if the manifest is unreadable and the room unknown; access then requires `record` on `*`. }
        room_title: { type: string, description: Only in `GET /v1/recordings`. }
        room_exists: { type: boolean, description: Only in `GET /v1/recordings`. False for a deleted or temporary room. }
        publication: { $ref: "#/components/schemas/name", description: Set if only this publication was requested. }
        layers: { type: string, enum: [best, all], description: "`best`: the best active simulcast layer, in one file. `all`: each layer in its own file." }
        auto: { type: boolean, description: Whether the room's `record` setting started the recording. }
        compose: { type: string, enum: [grid, speaker], description: The layout that was requested at the start. }
        share: { type: boolean, description: True if the users in `shared_with` may watch it; otherwise omitted. }
        shared_with: { type: array, maxItems: 256, items: { type: string }, description: The identities that may watch it. Lists omit it. }
        composite: { $ref: "#/components/schemas/recordingComposite" }
        started: { $ref: "#/components/schemas/time" }
        ended: { $ref: "#/components/schemas/time", description: "When recording stopped, before the files were finished. Omitted while it runs." }
        cause: { type: string, enum: [stopped, off-air, room-ended, rotated, disk, moved, node-stopped, node-lost], description: Why the recording ended. }
        series: { type: string, description: "After a rotation, resumption or recovery, the ID of the first recording." }
        resumes: { type: string, description: The ID of the recording that ended with its node and that this one continues. `omitted` describes the gap. }
        recovers: { type: string, description: "The ID of the recording that was lost with its node, and whose backup or restored disk this one was made from (docs/recording.md#back-up-running-recordings)." }
        duration_ms: { type: integer, description: "The time from the first frame of any part to the last. While the recording runs, the time since `started`." }
        bytes: { type: integer, description: The total size of the parts and the composed video. }
        interrupted: { type: boolean, description: "Whether the node was killed. Up to the last second is then missing, and after a recovery also the time since the last backup." }
        complete: { type: boolean, description: Whether the recording has everything that was published while it ran. }
        parts: { type: array, items: { $ref: "#/components/schemas/recordingPart" } }
        omitted: { type: array, items: { type: string }, description: Descriptions of missing media other than the parts' gaps. }
        store: { type: string, description: "`local`, or the URL of the manifest in the store." }
        error: { type: string, description: "Why the recording failed or is delayed, or which file is damaged." }
        nodes: { type: array, items: { type: string }, description: "The nodes that recorded it, in order." }
    sharedRecording:
      type: object
      description: A recording as a participant or the holder of a link sees it. Lists and events omit `parts` and `composite`.
      required: [recording, room, started, duration_ms, url]
      properties:
        recording: { type: string, description: Its ID. }
        room: { $ref: "#/components/schemas/name" }
        call: { type: string, description: Set for a call's room. }
        started: { $ref: "#/components/schemas/time" }
        duration_ms: { type: integer, description: As for a recording. }
        url: { type: string, format: uri, description: The recording's URL under `/v1/me/recordings`. }
        parts:
          type: array
          description: Empty until the recording is finished.
          items:
            type: object
            required: [publication, url]
            properties:
              publication: { type: string }
              name: { type: string, description: "The publisher's display name, if it has one." }
              url: { type: string, format: uri, description: Signed; it needs no token for 5 to 6 hours. }
        title: { type: string, description: "The room's title, if it has one." }
        composing:
          type: object
          description: Present while the composed video is being made.
          required: [progress]
          properties:
            progress: { type: number, minimum: 0, maximum: 1 }
        composite:
          type: object
          description: The video that is composed from all parts. Present once it is ready.
          required: [url]
          properties:
            url: { type: string, format: uri, description: Signed like the `url` of a part. }
    recordingLink:
      type: object
      required: [id, recording, name, creator, created, expires]
      properties:
        id: { type: string }
        recording: { type: string, description: The recording's ID. }
        name: { type: string, description: The label that the link was created with; empty if there is none. }
        creator: { type: string, description: The identity that created the link. }
        created: { $ref: "#/components/schemas/time" }
        expires: { $ref: "#/components/schemas/time" }
        secret: { type: string, description: "The bearer token for `/v1/recordings/{recording}/shared`. Only in the response to the POST." }
        url: { type: string, format: uri, description: "The page that plays the recording, with the secret in the fragment. Only in the response to the POST." }
    recordingComposite:
      type: object
      description: The video that is composed from all parts. Present once the parts are ready, if it was requested. The fields from `file` on are set when it is ready.
      required: [state, layout, attempt, progress]
      properties:
        state: { type: string, enum: [queued, composing, ready, failed], description: "A failure leaves the parts as they are." }
        layout: { type: string, enum: [grid, speaker] }
        attempt: { type: integer, minimum: 1, description: Counts the requests for a composed video of this recording. }
        progress: { type: number, minimum: 0, maximum: 1, description: The fraction of the video that has been composed. }
        error: { type: string, description: Why it failed. }
        file: { type: string, description: The file's name. }
        url: { type: string, format: uri, description: Signed like the `url` of a part. }
        bytes: { type: integer }
        sha256: { type: string, description: "The SHA-256 of the file, in hexadecimal." }
        chain: { type: array, items: { type: string }, description: As for a part. }
        duration_ms: { type: integer }
        width: { type: integer }
        height: { type: integer }
        omitted: { type: array, items: { type: string }, description: Descriptions of video that ffmpeg could not show. Its tile has only the name. }
    recordingPart:
      type: object
      required: [n, publication, file, format, bytes, sha256, start_ms, duration_ms, tracks, complete, missing, sync, av_offset_ms]
      properties:
        n: { type: integer, minimum: 0, description: "The part's number from 0, as in `/v1/recordings/{recording}/files/{part}`." }
        publication: { $ref: "#/components/schemas/name" }
        rid: { type: string, description: "The layer, if all layers are recorded." }
        file: { type: string, description: The file's name. }
        url: { type: string, format: uri, description: "Signed download URL, valid for some hours without a token. Keep it secret. If it has no `key` (the node has no signing key), a token is required." }
        identity: { type: string, description: The publisher's identity. }
        name: { type: string, description: The publisher's display name. }
        thumbnail: { type: string, description: The thumbnail's file name. }
        thumbnail_url: { type: string, format: uri, description: Signed like `url`. }
        format: { type: string, enum: [mp4, webm, mkv], description: "`webm` for VP8; `mkv` for G.711 and G.722." }
        complete: { type: boolean, description: "True if no gap is a fault; see `missing[].reason`." }
        bytes: { type: integer }
        sha256: { type: string, description: "The SHA-256 of the file, in hexadecimal." }
        start_ms: { type: integer, description: Offset from `started`; negative if the part begins with earlier media. }
        duration_ms: { type: integer }
        tracks:
          type: array
          items:
            type: object
            required: [kind, codec, frames, packets, lost]
            properties:
              kind: { type: string, enum: [audio, video] }
              codec: { type: string }
              width: { type: integer, description: "Of the largest frame, in pixels. Omitted for audio." }
              height: { type: integer, description: "Of the largest frame, in pixels. Omitted for audio." }
              frames: { type: integer, description: "The number of frames from the publisher, without those of `silence`." }
              keyframes: { type: integer, description: "The number of keyframes. Omitted for audio, and in recordings of 0.1.0." }
              rotation: { type: integer, enum: [90, 180, 270], description: "How far players turn the video clockwise. `width` and `height` are those before that." }
              turns:
                type: array
                description: "The rotation of the first frame and each change, at most 5,000. Present only if some frames differ from `rotation`."
                items:
                  type: object
                  required: [at_ms, rotation]
                  properties:
                    at_ms: { type: integer, description: Offset from the start of the part. }
                    rotation: { type: integer, enum: [0, 90, 180, 270], description: "The clockwise rotation that the video needs from this point on, in degrees." }
              silence: { type: integer, description: Silent 20 ms frames inserted into gaps. }
              epochs:
                type: array
                description: Points at which the node, publisher, RTP stream, frame size, pixel aspect or colour changes.
                items:
                  type: object
                  required: [at_ms, node, session, ssrc]
                  properties:
                    at_ms: { type: integer, description: Offset from the start of the part. }
                    node: { type: string }
                    session: { type: string, description: The `id` of the publisher's session. }
                    ssrc: { type: integer }
                    rid: { type: string, description: The simulcast layer. Omitted without simulcast. }
                    width: { type: integer }
                    height: { type: integer }
                    pixel_aspect: { type: number, description: "The width of a pixel relative to its height. Absent if it is square." }
                    color:
                      type: object
                      description: The colour that the publisher stated for VP8, whose frames cannot hold it, in the code points of ITU-T H.273.
                      required: [primaries, transfer, matrix, range]
                      properties:
                        primaries: { type: integer }
                        transfer: { type: integer }
                        matrix: { type: integer }
                        range: { type: integer, enum: [1, 2], description: "1 is the limited range, and 2 the full range." }
              packets: { type: integer, description: "The number of RTP packets that were recorded. Where two streams overlap, both count." }
              lost: { type: integer, description: Packets that never arrived. }
              wrong_clock_hz: { type: integer, description: "The measured rate of the publisher's RTP clock, present only if it differs from the negotiated rate. Frames are then timed by their arrival." }
        missing:
          type: array
          description: Gaps in time order; empty if there are none.
          items:
            type: object
            required: [kind, at_ms, ms, reason]
            properties:
              kind: { type: string, enum: [audio, video] }
              at_ms: { type: integer, description: Offset from the start of the part. }
              ms: { type: integer, description: "Duration, clipped to the part." }
              packets: { type: integer, description: Packets that never arrived. }
              ranges: { type: array, items: { type: array, items: { type: integer } }, description: "First and last sequence numbers of the lost packets, as the node counts them; at most 32 pairs." }
              frames: { type: integer, description: Frames that arrived but were unusable without the lost packets. }
              reason:
                type: string
                enum: [muted, off-air, paused, jump, loss, no-keyframe, disk, moved, killed, damaged, dropped-track]
                description: "`muted`, `off-air`, `paused` and `jump` are not faults. Loss before the first or after the last packet of a session cannot be detected."
                x-enumDescriptions:
                  muted: "A moderator had muted the track."
                  off-air: "The publisher was away."
                  paused: "The publisher sent nothing."
                  jump: "Frames kept arriving, but the publisher's timestamps skipped ahead or back by up to 10 s. `ms` is 0 if the file closes the jump."
                  loss: "Packets were lost and not retransmitted within 600 ms; video resumes at the next keyframe. Browsers do not retransmit audio. This reason also covers frames missed at the start of a part, and unusable audio."
                  no-keyframe: "Frames arrived that could not be decoded, or the first keyframe took over 2 s. Parameter sets and intra refresh do not replace a keyframe."
                  disk: "Writing failed or fell 32 MiB behind, or less if memory is short."
                  moved: "Neither node had the packets when the room moved."
                  killed: "The node was killed at this point; the file ends, so `ms` may be 0."
                  damaged: "Data read back from the disk was corrupt."
                  dropped-track: "The encoder or camera had a further track of this kind, which the node does not take. The recorded track has no gap for that."
        sync: { type: string, enum: [reports, arrival], description: "How audio and video were synchronized: by the publisher's sender reports, or by packet arrival." }
        av_offset_ms: { type: integer, description: How much later the video arrived than the audio. The file compensates for it. }
        missing_unlisted: { type: integer, description: "Number of gaps beyond the first 5,000." }
        spool: { type: array, items: { type: object }, description: "The source spool files, each with `node`, `clusters` and `sum` (the head of the hash chain over the clusters)." }
        chain: { type: array, items: { type: string }, description: "One link per MiB of the file. A link is the base64 encoding of the first 12 bytes of the SHA-256 of the previous link's text followed by the block." }
    room:
      type: object
      additionalProperties: false
      required: [name, title, poster, listed, wait, conflict, members, max_publications, max_viewers, history, record, program, locked, protected, public, guests, member_proof, transcode, hls, rtsp, latency, backup, program_audio, mix, dvr, reconnect_window, captions, direct, waiting_room, e2ee, warnings, created, on_air, live, health, publications, viewers, audience, urls]
      properties:
        name: { $ref: "#/components/schemas/name" }
        title: { type: string, description: Plain text that viewers see in place of the name; empty if there is none. }
        poster: { type: string, description: The URL of an image for the player; empty if there is none. }
        listed: { type: boolean, description: Whether the start page and `/v1/streams` show the room while it is public. }
        wait: { type: boolean, description: Whether viewers may connect before the publisher. }
        conflict: { type: string, enum: [reject, replace], description: "Whether a second publisher on a live publication is rejected, or replaces the first." }
        members: { type: array, items: { type: string }, description: Identities that need no password. See `member_proof`. }
        max_publications: { type: integer, minimum: 0, description: "The most publications in the room. 0: the node's default." }
        max_viewers: { type: integer, minimum: 0, description: "The limit of WebRTC and RTSP viewers on each node. 0: the node's default." }
        history: { type: integer, minimum: -1, description: "Number of messages kept for later readers. 0: the node's default; -1: none." }
        record: { type: string, enum: ["off", auto], description: "`auto` records every publication." }
        program: { type: [string, "null"], description: "The selected publication, live or not; otherwise the one that viewers receive by default." }
        locked: { type: boolean, description: "If true, only moderators may join. Current participants are not affected." }
        protected: { type: boolean, description: Whether the room has a password. }
        public: { type: boolean, description: "Set on the room, or by `--public-rooms`." }
        guests: { $ref: "#/components/schemas/roomGrants", description: The grants that the password or an invite gives. }
        member_proof: { type: string, enum: [token, name], description: "`token`: members need a token. `name`: the identity alone is enough." }
        transcode: { type: string, enum: ["off", auto], description: "`auto` adds renditions while the room is watched." }
        hls: { type: boolean, description: Whether the program feed is also served as low-latency HLS. }
        rtsp: { type: boolean, description: "Whether viewers may play by RTSP, on nodes with `--rtsp`." }
        latency: { type: string, enum: [auto, lowest, smooth], description: "For new WHEP sessions without a `budget`: `lowest` shows each frame at once, `smooth` buffers against jitter, and `auto` leaves it to the player." }
        direct: { type: string, enum: ["off", auto], description: "`auto` lets small calls connect peer-to-peer." }
        waiting_room: { type: boolean, description: Whether a moderator admits each participant. }
        e2ee: { type: boolean, description: Whether clients encrypt the media end to end. }
        backup: { type: [string, "null"], description: The publication that replaces the program feed while that is missing or silent; null if none is set. }
        program_audio: { type: [string, "null"], description: "The publication that supplies the program feed's audio while it is live. null: the program feed's own audio." }
        mix:
          type: [object, "null"]
          description: The settings of the publication that is composed from the others; null if the room has no mix.
          additionalProperties: false
          required: [name, layout, sources, height]
          properties:
            name: { $ref: "#/components/schemas/name", description: The resulting publication. }
            layout: { type: string, enum: [grid, pip], description: "`pip` shows the first source large." }
            sources: { type: array, items: { $ref: "#/components/schemas/name" }, description: The publications to compose. Empty for all live publications. }
            height: { type: integer, description: "Of the mix's video, in pixels." }
        dvr:
          type: [object, "null"]
          description: The settings for storing the room's video; null if DVR is off.
          additionalProperties: false
          required: [keep, viewers]
          properties:
            keep: { type: integer, description: In seconds. }
            viewers: { type: boolean, description: Whether viewers may rewind and replay DVR video. Otherwise that requires `record`. }
        reconnect_window: { type: integer, description: In seconds. }
        captions: { type: [string, "null"], description: "The language of the captions in the video, such as `en`; null if none is set." }
        warnings: { type: array, items: { type: string }, description: "Warnings about settings that do not have their apparent effect, such as `hls` while the program feed is VP8." }
        created: { $ref: "#/components/schemas/time" }
        on_air:
          type: object
          additionalProperties: false
          description: What viewers of the program feed receive now.
          required: [video, audio, backup]
          properties:
            video: { type: [string, "null"], description: The publication that supplies the video; null if there is none. }
            audio: { type: [string, "null"], description: The publication that supplies the audio; null if there is none. }
            backup: { type: boolean, description: Whether the backup has replaced a missing or silent publication. }
        live: { type: boolean, description: Whether at least one publication is live. }
        health:
          type: [string, "null"]
          enum: [good, offline, encoder, node, viewers, null]
          description: The `verdict` of `/v1/rooms/{room}/health`, up to a second old.
        publications: { type: integer, minimum: 0, description: "The number of publications that have a publisher, including those that are not live yet." }
        viewers: { type: integer, minimum: 0, description: The sessions of WebRTC and RTSP viewers. }
        audience: { type: integer, minimum: 0, description: "`viewers` plus, while the room is live, a self-reported estimate of the HLS viewers." }
        urls:
          type: object
          description: The room's endpoints and pages, without credentials.
          additionalProperties: false
          required: [whip, whep, events, play, publish, meet, embed, hls, dvr]
          properties:
            whip: { type: string, format: uri }
            whep: { type: string, format: uri }
            events: { type: string, format: uri }
            play: { type: string, format: uri }
            publish: { type: string, format: uri }
            meet: { type: string, format: uri }
            embed: { type: string, format: uri }
            hls: { type: string, format: uri, description: Works if the room has `hls`. }
            dvr: { type: string, format: uri, description: "The playlist of the room's DVR video. Works if the room has `dvr`." }
            rtmp: { type: string, format: uri, description: The server for an encoder. Absent if the node does not listen for RTMP. }
            srt: { type: string, format: uri, description: "For an encoder, which appends `:KEY`. Absent without `--srt`." }
            rtsp: { type: string, format: uri, description: Works if the room has `rtsp`. Absent without `--rtsp`. }
      example:
        name: demo
        title: Town hall
        poster: ""
        listed: false
        wait: true
        conflict: reject
        members: [anna@example.org]
        max_publications: 0
        max_viewers: 0
        history: 0
        record: "off"
        program: null
        locked: false
        protected: true
        public: false
        guests: [subscribe]
        member_proof: token
        transcode: "off"
        hls: false
        rtsp: false
        latency: auto
        direct: "off"
        waiting_room: false
        e2ee: false
        backup: null
        program_audio: null
        mix: null
        dvr: null
        reconnect_window: 30
        captions: null
        warnings: []
        created: "2026-01-02T03:04:05.678Z"
        on_air: { video: null, audio: null, backup: false }
        live: false
        publications: 0
        viewers: 0
        audience: 0
        health: offline
        urls:
          whip: https://media.example.org/whip/demo
          whep: https://media.example.org/whep/demo
          events: https://media.example.org/v1/rooms/demo/events
          play: https://media.example.org/play/demo
          publish: https://media.example.org/publish/demo
          meet: https://media.example.org/meet/demo
          embed: https://media.example.org/embed/demo
          hls: https://media.example.org/hls/demo/index.m3u8
          dvr: https://media.example.org/dvr/demo/index.m3u8
    joined:
      type: object
      additionalProperties: false
      required: [token, expires, identity, name, grants, whip, whep, program, events, messages, ice_servers, direct, waiting_room, e2ee]
      properties:
        token: { type: string, description: The bearer token. Keep it secret. }
        expires: { $ref: "#/components/schemas/time", description: When `token` expires. }
        identity: { type: string }
        name: { type: string, description: Empty if none was given. }
        grants: { $ref: "#/components/schemas/roomGrants" }
        whip: { type: string, format: uri, description: The URL to publish to. }
        whep:
          type: array
          description: The live publications. Events announce later ones.
          items:
            type: object
            additionalProperties: false
            required: [publication, url]
            properties:
              publication: { $ref: "#/components/schemas/name" }
              url: { type: string, format: uri }
        program: { type: string, format: uri, description: The WHEP URL of the room's program feed. }
        events: { type: string, format: uri, description: "The events URL, with a ticket for EventSource and WebSocket, which cannot send `Authorization`. Keep it secret." }
        messages: { type: string, format: uri, description: The URL for sending and listing the room's messages. }
        direct: { type: string, enum: ["off", auto], description: "The room's setting: `auto` lets small calls connect peer-to-peer." }
        waiting_room: { type: boolean, description: Whether the room has a waiting room. }
        e2ee: { type: boolean, description: Whether clients must encrypt the media end to end in this room. }
        ice_servers:
          type: array
          description: The `iceServers` for RTCPeerConnection.
          items:
            type: object
            additionalProperties: false
            required: [urls]
            properties:
              urls: { type: array, minItems: 1, items: { type: string } }
              username: { type: string }
              credential: { type: string }
      example:
        token: eyJhbGciOiJIUzI1NiIsImtpZCI6Ik5PVEFLRVkifQ.e30.AAAA
        expires: "2026-01-02T15:04:05.000Z"
        identity: bob
        name: Bob
        grants: [publish, subscribe]
        whip: https://media.example.org/whip/demo/bob
        whep: [{ publication: anna, url: "https://media.example.org/whep/demo/anna" }]
        program: https://media.example.org/whep/demo
        events: https://media.example.org/v1/rooms/demo/events?ticket=eyJhbGciOiJIUzI1NiIsImtpZCI6Ik5PVEFLRVkifQ.e30.BBBB
        messages: https://media.example.org/v1/rooms/demo/messages
        ice_servers: [{ urls: ["stun:stun.example.org:3478"] }]
        direct: "off"
        waiting_room: false
        e2ee: false
    callState:
      type: string
      enum: [ringing, unavailable, accepted, declined, cancelled, missed, ended]
      description: "Each party has its own state. Only `ringing` and `accepted` can change."
      x-enumDescriptions:
        ringing: "For a callee: you are being called. For the caller: no callee has accepted yet."
        accepted: "For a callee: you are in the call. For the caller: a callee has accepted, and you are in the call."
        declined: "For a callee: you declined. For the caller: all callees declined."
        cancelled: "For a callee: the call was withdrawn or ended before you answered. For the caller: you withdrew it."
        missed: "For a callee: you did not answer before `expires`. For the caller: no callee accepted before `expires`."
        ended: "You left or were absent for too long, or the call ended."
        unavailable: "Only for the caller: no callee was online, and no webhook could wake one."
    call:
      type: object
      required: [id, state, version, from, name, to, parties, room, direct, created, expires]
      properties:
        id: { type: string }
        state: { $ref: "#/components/schemas/callState", description: "The state of the call for the party that reads it. In a webhook event, the state of the whole call." }
        version: { type: integer, minimum: 1, description: "Increases with every change. A response and an event can arrive out of order, so keep the copy with the higher version." }
        from: { type: string, description: The caller's identity. }
        name: { type: string, description: The caller's display name. }
        to: { type: array, items: { type: string }, description: The identities of the callees. }
        parties:
          type: array
          description: The caller, then the callees.
          items:
            type: object
            required: [identity, state]
            properties:
              identity: { type: string }
              state: { $ref: "#/components/schemas/callState" }
        room: { $ref: "#/components/schemas/name", description: Exists while the call is accepted. }
        direct: { type: string, enum: ["off", auto], description: "`auto` if the call may connect peer-to-peer, which the caller and every callee that has accepted must allow." }
        data: { type: object, description: From the caller. }
        created: { $ref: "#/components/schemas/time" }
        expires: { $ref: "#/components/schemas/time", description: When ringing stops. }
        offline: { type: array, items: { type: string }, description: "Only in webhook events: the callees that are being rung and are not online." }
    personalEvent:
      type: object
      required: [type, time, data]
      properties:
        type:
          type: string
          description: Types may be added; ignore unknown ones.
          enum: [snapshot, presence.changed, recording.available, call.ringing, call.unavailable, call.accepted, call.declined, call.cancelled, call.missed, call.ended, call.changed]
        time: { $ref: "#/components/schemas/time" }
        data: { type: object, description: "A call for `call.*`, and a shared recording for `recording.available`; `identity` and `online` for `presence.changed`; `identity`, `calls`, `missed`, `presence` and `recordings` for `snapshot`. `missed` has `from` and `created` of the unanswered call of each of the last 20 callers, as far as the node has seen them since its start. `call.accepted` on a device that did not accept means that another one did." }
    publicationChange:
      type: object
      additionalProperties: false
      properties:
        muted:
          type: [object, "null"]
          description: "`true` withholds that track from viewers, and `false` forwards it again. null unmutes both tracks."
          additionalProperties: false
          properties:
            audio: { type: [boolean, "null"] }
            video: { type: [boolean, "null"] }
        program: { type: [boolean, "null"], description: "`true` makes this publication the room's `program`. `false` clears that setting if it names this publication." }
        name: { type: string, description: Read-only. Such fields are accepted so that the body of a GET can be sent back; changing one returns 422. }
        since: { type: string, description: "Read-only. If present, the body is treated as the response of a GET that is being sent back, and `live`, `standby`, `transcode` and `tracks` are ignored." }
        standby: { type: boolean, description: Read-only. }
        session: { type: string, description: Read-only. }
        identity: { type: string, description: Read-only. }
        live: { type: [boolean, "null"], description: Read-only. }
        transcode: { type: [object, "null"], description: Read-only. }
        tracks: { type: [array, "null"], items: { type: object }, description: Read-only. }
    failureClass:
      type: string
      enum: [unreachable, tls, timeout, garbage, 3xx, 4xx, busy, "410", 5xx, disk]
      description: |
        `busy` is status 408, 425, 429 or 503; `garbage` is a response that is not HTTP; `disk` is a failure of the node's disk.
    webhook:
      type: object
      required: [id, url, state, next_try, backlog, backlog_bytes, oldest, in_flight, sent, failed, last_success, last_failure, last_error, dead]
      properties:
        id: { type: string, description: "The endpoint ID. It is derived from the URL, so it is the same on all nodes." }
        url: { type: string, description: The endpoint URL without its query. }
        state: { type: string, enum: [well, away], description: "`well`: available. `away`: unavailable; nothing is sent until `next_try`." }
        next_try: { oneOf: [{ $ref: "#/components/schemas/time" }, { type: "null" }], description: When the next attempt is due; null unless `state` is `away`. }
        backlog: { type: integer, description: Pending events on disk. }
        backlog_bytes: { type: integer, description: The size of the pending events on disk. }
        oldest: { oneOf: [{ $ref: "#/components/schemas/time" }, { type: "null" }], description: When the oldest pending event was queued. }
        in_flight: { type: integer, description: The number of requests to the endpoint that are in progress. }
        sent: { type: integer, description: Events delivered since the node started. }
        failed: { type: object, additionalProperties: { type: integer }, description: "Failed attempts since the node started, by failure class." }
        last_success: { oneOf: [{ $ref: "#/components/schemas/time" }, { type: "null" }], description: When an event was last delivered; null if there has been no delivery since the node started. }
        last_failure: { oneOf: [{ $ref: "#/components/schemas/time" }, { type: "null" }], description: When an attempt last failed; null if there has been no failure since the node started. }
        last_error: { type: [string, "null"], description: "The error at `last_failure`, or null if there is none. A later success does not clear it." }
        dead: { type: integer, description: Dead letters stored. }
    webhookTotal:
      allOf:
        - $ref: "#/components/schemas/webhook"
        - type: object
          required: [nodes]
          properties:
            nodes: { type: object, additionalProperties: { $ref: "#/components/schemas/webhook" }, description: The status on each node. }
    deadLetter:
      type: object
      required: [id, webhook_id, webhook, room, event, died, reason, error, tries]
      properties:
        id: { type: string }
        webhook_id: { type: string, description: "The event's `webhook-id` header, which a replay reuses." }
        webhook: { type: string, description: The endpoint ID. }
        room: { type: string }
        event: { type: object, description: The event that was not delivered. }
        died: { $ref: "#/components/schemas/time", description: When delivery was given up. }
        reason: { type: string, enum: [refused, expired, overflow], description: "`refused`: the endpoint rejected the event `--webhook-tries` times. `expired`: it was pending for longer than `--webhook-max-age`. `overflow`: too many events were pending." }
        error: { type: [string, "null"], description: "The error of the last attempt, if `reason` is `refused`." }
        tries: { type: integer, description: "The number of attempts, if `reason` is `refused`." }
    pong:
      type: object
      required: [webhook, url, ok, took_ms, class, error]
      properties:
        webhook: { type: string, description: The endpoint ID. }
        url: { type: string, description: The endpoint URL without its query. }
        ok: { type: boolean, description: Whether the endpoint accepted the test event. }
        took_ms: { type: integer, description: The time from sending the test event to the response or the failure. }
        class: { oneOf: [{ $ref: "#/components/schemas/failureClass" }, { type: "null" }], description: The kind of failure; null if `ok` is true. }
        error: { type: [string, "null"], description: The failure in words; null if `ok` is true. }
    track:
      type: object
      required: [kind, codec, layers]
      properties:
        kind: { type: string, enum: [audio, video] }
        codec: { type: string }
        original:
          type: object
          description: The encoder's audio, if outputs can take it unchanged. The track's figures are then its own. Without ffmpeg, the track's `codec` is `AAC`.
          required: [codec, sample_rate, channels, converting]
          properties:
            codec: { type: string }
            sample_rate: { type: integer, description: In Hz. }
            channels: { type: integer }
            converting: { type: boolean, description: Whether Opus is being made. }
        layers:
          type: array
          description: The publisher's layers, best first, then the derived ones.
          items:
            type: object
            required: [rid, codec, derived, width, height, fps, bitrate, active]
            properties:
              rid: { type: string, description: "Empty for a publisher's only layer." }
              codec: { type: string }
              derived: { type: boolean, description: "Whether a transcoder makes the layer. A session lists only what its publisher sends." }
              width: { type: integer, description: In pixels; 0 if unknown. }
              height: { type: integer, description: In pixels; 0 if unknown. }
              fps: { type: number, description: "Frames per second, over the last 2 s." }
              bitrate: { type: integer, description: In bit/s. }
              active: { type: boolean, description: Whether the layer's media is arriving. A publisher's layer is inactive after 1 s without media. }
    session:
      type: object
      required: [id, room, publication, role, state, cause, advice, since, transport, node, tracks, stats]
      properties:
        id: { type: string, description: "Public ID for lists, logs and kicks. The session URL cannot be derived from it." }
        room: { $ref: "#/components/schemas/name" }
        publication: { type: string, description: "What the session publishes, or has chosen to play. Empty for a WHEP viewer that follows the program feed or the speakers." }
        role: { type: string, enum: [publisher, viewer] }
        claimed: { type: boolean, description: True if the identity is unverified because the client chose it; otherwise omitted. }
        preview: { type: boolean, description: True for a viewer that was opened with `preview`; otherwise omitted. }
        identity: { type: string, description: The identity that opened the session. Omitted if there is none. }
        name: { type: string, description: Display name. }
        expires: { $ref: "#/components/schemas/time", description: "When the session's token expires, which ends the session unless it is refreshed. Omitted if the token does not expire." }
        state: { type: string, enum: [connecting, live, silent, ended], description: "`live` once the connection is established. `silent`: it is established, but no media flows; see `cause`." }
        cause:
          type: [string, "null"]
          description: Why the session ended, or its current problem; null if healthy. `/problems/{cause}` explains each cause.
          enum: [
            offer-unanswered, no-ice, address-private, address-family, ice-refused, relay-refused, udp-one-way, dtls-timeout, dtls-failed, no-srtp-profile,
            fingerprint-differs, no-rtp, packets-unknown, publisher-silent, publisher-gaps, publisher-slow, publisher-loss, node-overloaded,
            no-video, no-audio, no-keyframe, b-frames, hidden-frames, profile-differs, decode-failed,
            audio-codec, video-codec, stream-malformed, not-live, codec-refused, poor-link, path-mtu, media-blocked, muted, address-changed, tcp-stalled, path-lost, consent-lost,
            closed-by-peer, deleted, replaced, publication-busy, room-ended, kicked, token-expired, token-revoked, too-many-streams, overloaded, drained, superseded, node-lost, internal,
            null]
        advice:
          type: [object, "null"]
          description: Advice for `cause`; null if healthy.
          required: [title, next, type]
          properties:
            title: { type: string, description: A summary of the problem. }
            next: { type: string, description: The next step for a client in this role. }
            type: { type: string, description: The page that explains the cause. }
        since: { $ref: "#/components/schemas/time", description: "When the node created the session. For WebRTC that is at the offer, before the connection is established." }
        protocol: { type: string, enum: [webrtc, rtmp, srt, rtsp] }
        transport: { type: string, enum: [udp, tcp, relay], description: How the media travels; `relay` is the node's own TURN server. It is also `udp` until the client has been reached. }
        layer:
          type: object
          description: The video layer that a viewer receives, and why (docs/packet-loss.md#layers).
          required: [rid, width, height, paused, auto, cause, estimate, feedback]
          properties:
            rid: { type: string, description: Empty without simulcast. }
            width: { type: integer, description: In pixels; 0 if unknown or while video is paused. }
            height: { type: integer, description: In pixels; 0 if unknown or while video is paused. }
            spatial_layers: { type: integer, description: "Spatial layers forwarded, if not all." }
            temporal_layers: { type: integer, description: "Temporal layers forwarded, if not all." }
            paused: { type: boolean, description: Whether video is paused because the connection can carry only audio. }
            auto: { type: boolean, description: Whether the layer adapts to the connection. }
            cause:
              type: string
              enum: [start, congestion, loss, recovered, selected, publisher]
              description: "The reason for the last change."
              x-enumDescriptions:
                start: "No change yet."
                congestion: "Packets queued up on the path, or the viewer's own estimate fell."
                loss: "Packet loss reached a quarter to a third."
                recovered: "The bandwidth increased."
                selected: "The viewer selected a layer or sent a hint."
                publisher: "The publisher or the transcoder started or stopped a layer."
            estimate: { type: integer, description: Estimated bandwidth in bit/s; 0 if unknown. }
            feedback: { type: string, enum: [transport-cc, remb, reports], description: "The viewer's feedback on which `estimate` is based: transport-wide congestion control, REMB, or only RTCP receiver reports." }
        node: { type: string, description: "The node that the client is connected to, which need not be the room's owner." }
        tracks: { type: array, items: { $ref: "#/components/schemas/track" }, description: "What a publisher sends. Empty for a viewer, and once the session has ended." }
        stats:
          type: object
          description: Measurements of the connection between the client and its node. They are 0 or omitted once the session has ended.
          required: [rtt_ms, loss, jitter_ms, bitrate, nacks, plis]
          properties:
            rtt_ms: { type: integer, description: "The round-trip time between the node and a WebRTC viewer, from its latest RTCP receiver report, rounded down. It is 0 until measured, and always for publishers and RTSP viewers." }
            loss: { type: number, minimum: 0, maximum: 1, description: "For a WebRTC viewer, the fraction of video packets that it reported lost in its latest reporting period; 0 for an RTSP viewer. For a publisher, the fraction that was never recovered since it began to send: of video packets with WebRTC, of all packets with SRT and RTSP, and 0 with RTMP." }
            jitter_ms: { type: integer, description: "The interarrival jitter of the video, from a WebRTC viewer's latest RTCP receiver report. It is 0 for publishers and RTSP viewers." }
            bitrate: { type: integer, description: "What a publisher sends, in bit/s. It is 0 for a viewer." }
            nacks: { type: integer, description: "The total of packets that a WebRTC viewer has requested again, or that the node has requested again from a WebRTC publisher. A packet counts once per request." }
            plis: { type: integer, description: "The total of keyframe requests that a WebRTC viewer has sent (PLI or FIR), or that the node has sent to a publisher." }
            first_frame_ms: { type: integer, description: "The time from `since` until the node sent the first video packet, not until the player showed it. Only for a WebRTC viewer that has been sent video." }
            freezes: { type: integer, description: Only for a viewer whose player sends reports. }
            sent:
              type: object
              description: What a WebRTC viewer has been sent.
              required: [media_bytes, redundant_bytes, retransmitted_packets]
              properties:
                media_bytes: { type: integer, description: The payload of first transmissions. }
                redundant_bytes: { type: integer, description: FlexFEC and redundant audio that its loss has called for. }
                retransmitted_packets: { type: integer, description: Packets that were sent again. }
        rtp_offset: { type: integer, minimum: 0, maximum: 4294967295, description: "Only in `/s/{session}/status`: a viewer's video timestamps minus the publisher's, modulo 2^32." }
        audio_rtp_offset: { type: integer, minimum: 0, maximum: 4294967295, description: "Like `rtp_offset`, for audio." }
        warning:
          type: object
          description: "Only in `/s/{session}/status`: why some viewers cannot watch a publisher, such as VP8 in a room with HLS."
          required: [title, next]
          properties:
            title: { type: string }
            next: { type: string, description: What the publisher can do. }
    event:
      type: object
      required: [time, room, type, data]
      properties:
        seq: { type: integer, minimum: 0, description: Counts from 1 within one `life` of the room. A snapshot has the `seq` of the last event that it includes. Transient events have none. }
        time: { $ref: "#/components/schemas/time", description: When the event happened. }
        timestamp: { type: string, format: date-time, description: "Only in webhook bodies: `time` under its Standard Webhooks name." }
        room: { $ref: "#/components/schemas/name" }
        type:
          type: string
          description: Types may be added; ignore unknown ones.
          enum: [session.joined, session.left, participant.joined, participant.changed, participant.left, participant.self, publication.started, publication.stopped, publication.muted, program.changed, layer.changed, speakers.changed, audience.changed, unlisted.changed, quality.changed, health.changed, direct.changed, mode.changed, path.changed, room.changed, source.changed, destination.changed, dvr.changed, recording.started, recording.stopped, recording.ready, recording.stored, recording.failed, recording.deleted, recording.composing, recording.composed, recording.compose_failed, recording.available, room.ended, message, snapshot, call.ringing, call.unavailable, call.accepted, call.declined, call.cancelled, call.missed, call.ended, call.changed]
          x-events:
            session.joined: { when: "a publisher or viewer gets its 201", data: "`session`, `role`, `publication`, `identity`, `name`, and `claimed` if the identity is unverified" }
            session.left: { when: "the session ended", data: "as `session.joined`, and `cause`" }
            participant.joined: { when: "a client opened its stream as a participant", data: "`participant` (its ID), `identity`, `name`, `claimed`, `grants`, `state`" }
            participant.changed: { when: "a participant's state, name or grants changed", data: "as `participant.joined`" }
            participant.left: { when: "a participant is no longer listed", data: "as `participant.joined`, and `cause`: `left`, `timeout`, `revoked` or `kicked`" }
            participant.self: { when: "first on a participant's own stream; transient", data: "its ID in `participant`" }
            publication.started: { when: "a publication's first media arrived: the stream is live", data: "`publication`, `session`, `identity`, `name`, `whep`, `muted`" }
            publication.stopped: { when: "a publication is no longer live", data: "as `publication.started`, and the `cause` `node-lost` if its node was killed or did not return in time" }
            publication.muted: { when: "a moderator muted or unmuted a publication", data: "as `publication.started`; `muted` is the current `{\"audio\",\"video\"}`" }
            program.changed: { when: "the room's program feed changed", data: "`publication`, or null; `audio` if another publication supplies it; `backup` during a failover" }
            layer.changed: { when: "a viewer switched to another layer or to audio only", data: "`session`, `publication`, `rid`, `before` (initially null) and `after` (`rid`, `paused`, `spatial_layers`, `temporal_layers`), `cause`, `estimate`" }
            speakers.changed: { when: "the active speakers changed; transient, and repeated to each new stream", data: "`publications`, `unmeasured`" }
            audience.changed: { when: "the audience changed; transient, at most every 2 s, once it has been above 0", data: "`audience`, which snapshots then have too" }
            unlisted.changed: { when: "the number of people hidden from a client that can neither publish nor moderate changed; only to such clients, transient, at most once a second", data: "`unlisted`, which their snapshots have too" }
            quality.changed: { when: "a session developed a problem or recovered", data: "`session`, `role`, `state`, `cause` or null; the last two also as `before` and `after`" }
            health.changed: { when: "a problem with the room's stream began or ended", data: "`verdict`, `before`, `evidence`; with a problem `remedy`, and `cause` and `session` or `node`" }
            direct.changed: { when: "the mode or peers of a peer-to-peer call changed; transient, and repeated to each new stream", data: "`mode`, `reason`, `limit`, `peers`, `standby`, `report_interval_ms`" }
            mode.changed: { when: "the meeting moved between `gateway` and `direct`", data: "`before`, `after`, and `cause`: `allowed`, or the `reason` of the room's `direct` status" }
            path.changed: { when: "one publication moved for one receiver", data: "`before`, `after`, `participant`, `publication`, and the `cause` of the path" }
            room.changed: { when: "the lock or the waiting room was switched", data: "`locked`, and `waiting_room` if it is on" }
            source.changed: { when: "the state or cause of a source changed", data: "`name`, `state`, `cause` or null, `node`; no address, because viewers receive it too" }
            destination.changed: { when: "the state or cause of a destination changed", data: "as `source.changed`" }
            dvr.changed: { when: "DVR started, stopped or failed", data: "`state`, `cause` or null" }
            recording.started: { when: "recording of the room or of one publication started", data: "`recording` (its ID), `publication`, `state`, `url`, `duration_ms`, `bytes`, `complete`, and `share` if it is shared" }
            recording.stopped: { when: "recording stopped, and the files are being written", data: "as `recording.started`, and `cause`" }
            recording.ready: { when: "the files can be played", data: "as `recording.stopped`" }
            recording.stored: { when: "the files are in the store", data: "as `recording.stopped`" }
            recording.failed: { when: "the files could not be written; the recorded media is kept. Without an ID: an `auto` room cannot be recorded", data: "as `recording.stopped`, and `error`" }
            recording.deleted: { when: "the recording was deleted or has expired", data: "as `recording.stopped`" }
            recording.composing: { when: "rendering of the composed video began, or resumed", data: "`recording`, `layout`, `attempt`, `url` (of the video), `duration_ms`, `bytes`, `share`" }
            recording.composed: { when: "that video can be played", data: "as `recording.composing`" }
            recording.compose_failed: { when: "it could not be rendered; the parts are intact", data: "as `recording.composing`, and `error`" }
            recording.available: { when: "the participants of a shared recording can watch it; only in webhooks and a user's own stream, with the `seq` 0, and possibly twice", data: "`recording`, `room`, `started`, `duration_ms`, `url`, and `call` for a call's room; in a webhook also `identities`, and `offline` for those without an event stream" }
            room.ended: { when: "the room was ended; the last event", data: "none" }
            message: { when: "a message was posted", data: "`id`, `kind`, `identity`, `claimed`, `name`, `text`, `body`; `from` if a participant sent it" }
            snapshot: { when: "first, and in place of missed events", data: "`sessions`, `participants`, `publications`, `program`, `locked`, `waiting_room` (if on), `recordings` (in progress), `messages` (events), `life` and `missed`" }
            call.ringing: { when: "a call was placed; like all `call` events, only in webhooks and the parties' own streams", data: "the call; in a webhook also `offline`, the callees that are being rung and have no event stream" }
            call.unavailable: { when: "no callee of a call was online", data: "as `call.ringing`" }
            call.accepted: { when: "a callee accepted a call", data: "as `call.ringing`" }
            call.declined: { when: "all callees declined a call", data: "as `call.ringing`" }
            call.cancelled: { when: "the caller withdrew a call", data: "as `call.ringing`" }
            call.missed: { when: "no callee accepted a call in time", data: "as `call.ringing`" }
            call.ended: { when: "a call ended", data: "as `call.ringing`" }
            call.changed: { when: "only one party of a group call changed its state", data: "as `call.ringing`" }
        data:
          type: object
          description: Depends on `type`; see `x-events` there, or docs/reference/events.md.
    remote:
      type: object
      description: A source or a destination.
      required: [name, publication, target, sealed, creator, state, cause, node]
      properties:
        name: { $ref: "#/components/schemas/name" }
        publication: { type: [string, "null"], description: What a source publishes or a destination sends; null for the program feed. }
        target: { type: string, description: "The scheme, host and port of the URL." }
        on_demand: { type: boolean, description: Only for a source. }
        enabled: { type: boolean, description: Only for a destination. }
        sealed: { type: boolean, description: The URL and the secret are stored encrypted with `--secret-key-file`. }
        creator: { type: string, description: The identity that stored it. Empty if that is not known. }
        state: { type: string, enum: [idle, connecting, live, retrying], description: "`idle`: it is disabled, is not needed, waits for a publisher, or cannot run because of `cause`. `retrying`: an attempt has failed or must wait, and the state stays so during further attempts." }
        cause: { type: [string, "null"], description: What is wrong; see docs/sources.md and docs/destinations.md. }
        detail: { type: [string, "null"], description: The cause in words. The text may change between releases. }
        warning: { type: [string, "null"], description: "A likely mistake in the URL or the secret, or `on_demand` in a room with DVR." }
        fingerprint: { type: string, description: "The SHA-256 fingerprint of the trusted certificate, if one is set." }
        seen_fingerprint: { type: string, description: "With the cause `tls`: the fingerprint of the certificate that the server sent." }
        node: { type: [string, "null"], description: "The room's owner, which makes the connection." }
    messageDraft:
      type: object
      example: { text: Hello }
      additionalProperties: false
      properties:
        kind: { type: string, pattern: "^[A-Za-z0-9._-]{0,64}$", description: "The message type. Default: `chat`." }
        text: { type: string, description: At most 4 KiB. Required if `kind` is `chat`. }
        body: { description: "Any JSON of at most 16 KiB (48 KiB with `to`) and 64 levels, with numbers in the range of a 64-bit float." }
        to: { type: string, description: The ID of the only participant that receives the message. }
    participant:
      type: object
      required: [participant, grants, state]
      properties:
        participant: { type: string, description: Its ID. }
        identity: { type: string }
        name: { type: string, description: The display name. Omitted if there is none. }
        claimed: { type: boolean, description: True if the identity is unverified because the client chose it. }
        grants: { type: array, items: { type: string, enum: [publish, subscribe, moderate] } }
        state: { type: object, description: Set by the participant. }
    directPath:
      type: object
      additionalProperties: false
      required: [publication, path, cause]
      properties:
        publication: { $ref: "#/components/schemas/name" }
        path: { type: string, enum: [direct, gateway], description: "How the receiver gets the publication: `direct` is peer-to-peer, and `gateway` is through the node." }
        cause:
          type: string
          enum: [connected, mode, unreachable, stalled, loss, closed]
          description: "`connected` if and only if `path` is `direct`. The others say why the receiver returned to the node."
          x-enumDescriptions:
            unreachable: "A new connection has no media after 30 s. The next attempt comes after a minute, then doubling."
            stalled: "Audio stops for 1 s, a camera for 1.5 s, or a screen for 5 s. The next attempt comes after 5 s, then a minute, then doubling."
            loss: "More than 15% of the packets are lost for 4 s. The next attempt comes after a minute, then doubling."
            closed: "The sender closes the connection, or does not answer for 8 s. The next attempt comes after 2 s, then doubling."
            mode: "The room no longer allows it."
            connected: "The peer-to-peer connection works."
    directStatus:
      type: object
      required: [mode, reason, limit, participants, standby, peers]
      properties:
        mode: { type: string, enum: [direct, gateway], description: "`direct` if the participants may connect peer-to-peer, or `gateway` if all media goes through the node." }
        reason:
          type: [string, "null"]
          enum: [null, "off", recording, hls, mix, muted, viewer, no-peers, size, network, hold]
          description: "Why the mode is `gateway`: the first value of the list that applies. A recording, a mute, a viewer, a changed setting or one participant too many moves the media to the node at once. Every other change comes at least a minute after the previous one."
          x-enumDescriptions:
            "off": "The room's `direct` is `off`."
            recording: "A recording is running, or the room's `record` is `auto`."
            hls: "The room has HLS."
            mix: "The room has a mix."
            muted: "A moderator has muted a peer's publication."
            viewer: "Someone who is not a participant plays the room by WHEP, or it has an enabled destination."
            no-peers: "No participant has offered to connect directly."
            size: "The meeting has more participants than its `limit`. Listeners count."
            network: "The peers' connections are too poor."
            hold: "The mode changed less than a minute ago."
        limit: { type: integer, minimum: 1, description: "The most participants that may connect peer-to-peer, by the worst of the peers' measurements. It is 1 with an RTT above 400 ms or loss above 10 %, and 2 with an RTT above 150 ms, loss above 3 %, or an uplink that is unknown or below 1.5 Mbit/s. Otherwise it is 3, or 4 with uplinks of 2.25 Mbit/s and a node at 60 % of its CPU or more." }
        participants: { type: integer, description: "0 while the room's `direct` is `off`." }
        standby: { type: array, items: { type: string }, description: The publications that are paused at the gateway. }
        peers:
          type: array
          description: "The participants that have offered to connect peer-to-peer, each with the figures of its last report."
          items:
            type: object
            required: [participant, identity, subscribe, publications, uplink, bitrate, mesh_bitrate, rtt_ms, loss, paths]
            properties:
              participant: { type: string, description: Its participant ID. }
              identity: { type: string }
              subscribe: { type: boolean, description: Whether it may receive. }
              publications: { type: array, items: { type: string }, description: What it may send peer-to-peer. }
              uplink: { type: integer, description: Its estimated capacity in bit/s; 0 if unknown. }
              bitrate: { type: integer, description: "What it sends to one receiver, in bit/s." }
              mesh_bitrate: { type: integer, description: "The uplink that it needs for all receivers, in bit/s." }
              rtt_ms: { type: number, description: "The longest round-trip time of its connections, in milliseconds, as it reported it." }
              loss: { type: number, description: "The fraction of its outgoing packets that was lost on its worst connection, as it reported it." }
              paths: { type: array, items: { $ref: "#/components/schemas/directPath" }, description: How it receives the publications of other peers. }
    mixState:
      type: object
      required: [state, reason]
      properties:
        state: &mixState { type: string, enum: ["off", idle, muted, starting, running, unavailable], description: "`off`: the room has no mix, or the source has no such track. `idle`: no source is live, or this one is not. `muted`: only for a track." }
        reason: &mixReason
          type: [string, "null"]
          description: "Why the state is `unavailable`, or why a running mix keeps its previous height. The mix retries by itself, and goes on without a source that is unavailable."
          x-enumDescriptions:
            ffmpeg-missing: "The owner has no ffmpeg, or `--ffmpeg` is `off`."
            no-encoder: "ffmpeg lacks libopus or the H264 encoder."
            no-decoder: "ffmpeg lacks a decoder for the source."
            no-capacity: "The owner lacks the capacity for the encoder, or for this source's decoder."
            too-large: "The source exceeds `--transcode-max-pixels`."
            too-many-sources: "More than nine publications are live, and `sources` is empty."
            overloaded: "The room's owner is short of CPU time or memory. The mix tries again each second."
            name-taken: "A publisher with a key or JWT uses the mix's name. The mix does not replace it."
            room-full: "The room has reached `max_publications`, towards which the mix counts. The mix can evict an offer that has not connected."
            failed: "An ffmpeg process ended. It is restarted after 0.2 s, or up to 10 s if that repeats. The log has the cause."
            stalled: "An ffmpeg process produced nothing for 3 s, and is restarted."
        detail: &mixDetail { type: string, description: The reason as a sentence. }
    mixStatus:
      type: object
      required: [state, reason, sources]
      properties:
        state: *mixState
        reason: *mixReason
        detail: *mixDetail
        node: { type: string, description: The node that runs the mix. Omitted while it is off or idle. }
        sources:
          type: array
          description: In the order of the layout.
          items:
            type: object
            required: [name, audio, video]
            properties:
              name: { type: string }
              audio: { $ref: "#/components/schemas/mixState" }
              video: { $ref: "#/components/schemas/mixState" }
    publication:
      type: object
      required: [name, session, live, program, muted, transcode, tracks, since]
      properties:
        transcode:
          type: object
          description: The state of transcoding, on the publisher's node.
          required: [state, reason]
          properties:
            state: { type: string, enum: ["off", idle, starting, running, unavailable], description: "`off`: the room does not have `transcode`. `idle`: no rendition is needed now. `starting`: the first frame is not ready. `running`: renditions are being published. `unavailable`: they cannot be made; see `reason`." }
            reason:
              type: [string, "null"]
              description: Why some or all renditions are missing.
              enum: [null, no-video, muted, not-needed, no-keyframe, too-large, ffmpeg-missing, no-encoder, encoder-failed, no-decoder, no-capacity, overloaded, stalled, failed]
              x-enumDescriptions:
                not-needed: "The source has simulcast layers, or is too small for any rendition."
                no-video: "There is no video to transcode."
                muted: "A moderator has muted the video."
                no-keyframe: "The last keyframe is more than 12 s old, and the publisher has not answered the request for one."
                too-large: "The video exceeds `--transcode-max-pixels`."
                ffmpeg-missing: "ffmpeg is not installed, does not run, or is `off`. The room's `warnings` also report a missing program, before anyone watches."
                no-encoder: "This build of ffmpeg lacks the encoder."
                no-decoder: "This build of ffmpeg lacks the decoder."
                encoder-failed: "A trial encode failed; check the device and `--transcode-encoder-args`."
                no-capacity: "No node has the CPU time and memory for the job."
                overloaded: "The job has dropped frames within the last minute, or has stopped its largest rendition to keep up."
                stalled: "The job made no output for 5 s, and is being restarted."
                failed: "The job exited, and is being restarted."
            detail: { type: string, description: A sentence that explains the reason. }
            node: { type: string, description: "The node that runs the job, while the state is `running`." }
        name: { $ref: "#/components/schemas/name" }
        session: { type: string, description: The `id` of the publisher's session. }
        identity: { type: string, description: The publisher's identity. Omitted if there is none. }
        live: { type: boolean, description: Whether the publisher's first media has arrived. It also stays true for a short time while a new publisher takes over from a live one. }
        program: { type: boolean, description: Whether viewers that name no publication receive this one. }
        standby: { type: boolean, description: Whether its publisher has been asked to pause because all participants receive it peer-to-peer. }
        muted:
          type: object
          description: "Which tracks a moderator has muted, so that the node does not forward them. A publisher that mutes its own microphone or camera does not change it."
          required: [audio, video]
          properties:
            audio: { type: boolean }
            video: { type: boolean }
        tracks: { type: array, items: { $ref: "#/components/schemas/track" } }
        since: { $ref: "#/components/schemas/time", description: "When the current publisher's first media arrived or, until then, when it became the publisher. It changes with each new publisher." }
