// Package media groups the packages that handle whole frames for every protocol and output:
// they turn tracks into frames and back, and make one stream of changing tracks. They may
// import the groups calls, room, node and base, and the public libraries.
package media
