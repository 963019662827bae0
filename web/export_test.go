package web

// NewForBuild returns the pages of a build with or without hls.js.
var NewForBuild = newPages
