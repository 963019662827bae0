-- The metrics of the roll-ups for the events that match $FILTER, grouped by $KEY.
-- t places an event in time.
WITH e AS (
    SELECT *, coalesce($KEY, '') AS key,
           type = 'session.started' AND NOT moved AS is_start,
           type = 'session.usage' AND role = 'viewer' AS is_watching,
           type = 'session.usage' AND role = 'publisher' AS is_publishing,
           type = 'session.layer_changed' AS is_layer_change,
           type = 'session.summary' AND dropped AND NOT moved AS is_drop,
           type = 'session.quality' AND cause IS NOT NULL AND "after" IS DISTINCT FROM 'good' AS is_trouble
    FROM events
    WHERE $FILTER
), steps AS (
    -- A viewer is present at each whole second from the start of an interval until before its end.
    SELECT key, unnest([(epoch_ms(t) + 999) // 1000, (epoch_ms(time) + 999) // 1000]) AS second, unnest([1, -1]) AS step
    FROM e
    WHERE is_watching AND NOT moved
), audience AS (
    SELECT key, sum(sum(step)) OVER (PARTITION BY key ORDER BY second) AS viewers
    FROM steps
    GROUP BY key, second
), peaks AS (
    SELECT key, max(viewers)::BIGINT AS peak FROM audience GROUP BY key
), sums AS (
    SELECT key,
           count(*) FILTER (is_start AND role = 'publisher') AS publisher_sessions,
           count(*) FILTER (is_start AND role = 'viewer') AS viewer_sessions,
           coalesce(sum(duration_ms) FILTER (is_watching), 0) / 60000 AS minutes_watched,
           coalesce(sum(duration_ms) FILTER (is_publishing), 0) / 60000 AS minutes_published,
           coalesce(sum(bytes) FILTER (is_watching), 0)::BIGINT AS bytes_sent,
           coalesce(sum(bytes) FILTER (is_publishing), 0)::BIGINT AS bytes_received,
           {'count': count(first_frame_ms) FILTER (is_watching),
            'p50': quantile_disc(first_frame_ms, 0.50) FILTER (is_watching),
            'p95': quantile_disc(first_frame_ms, 0.95) FILTER (is_watching),
            'p99': quantile_disc(first_frame_ms, 0.99) FILTER (is_watching)} AS start_ms,
           coalesce(sum(freezes) FILTER (is_watching), 0)::BIGINT AS freezes,
           sum(freeze_ms) FILTER (is_watching) / sum(played_ms) FILTER (is_watching) AS freeze_ratio,
           count(*) FILTER (is_layer_change) AS layer_changes,
           count(*) FILTER (is_drop) AS drops,
           histogram(coalesce(cause, 'unknown')) FILTER (is_drop) AS drop_causes,
           histogram(cause) FILTER (is_trouble) AS trouble_causes,
           histogram(coalesce(cause, 'unknown')) FILTER (is_layer_change) AS layer_causes
    FROM e
    WHERE is_start OR is_watching OR is_publishing OR is_layer_change OR is_drop OR is_trouble
    GROUP BY key
), items AS (
    SELECT sums.*, greatest(peak, (minutes_watched > 0)::BIGINT) AS peak_viewers
    FROM sums LEFT JOIN peaks USING (key)
)
SELECT to_json(list(items)) AS items FROM items;
