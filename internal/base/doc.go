// Package base groups the small packages that know nothing of rooms or sessions. Any package
// may import them, and they import no package of this module outside this folder.
package base
