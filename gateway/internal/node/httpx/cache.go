package httpx

// NoStore is the Cache-Control of a response that no cache may keep. Some CDNs leave
// no-store to browsers, and obey only private.
const NoStore = "private, no-store"
