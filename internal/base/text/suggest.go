package text

import "strings"

// maxSuggested bounds the cost of a suggestion for untrusted input, in bytes.
const maxSuggested = 128

// Suggest returns the candidate that name most likely misspells, or "" if none
// is close. It ignores case, hyphens and underscores. The first of equally
// close candidates wins.
func Suggest(name string, candidates []string) string {
	if len(name) > maxSuggested {
		return ""
	}
	name = fold(name)
	best, least := "", maxSuggested
	for _, candidate := range candidates {
		folded := fold(candidate)
		if d := editDistance(name, folded); d < least && d <= (len(folded)+1)/3 {
			best, least = candidate, d
		}
	}
	return best
}

func fold(name string) string {
	return strings.ToLower(strings.ReplaceAll(strings.ReplaceAll(name, "-", ""), "_", ""))
}

// editDistance counts the insertions, deletions, substitutions and swaps of
// adjacent bytes that turn a into b.
func editDistance(a, b string) int {
	older, previous, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		older, previous, row = previous, row, older
		row[0] = i + 1
		for j := range len(b) {
			substitution := previous[j]
			if a[i] != b[j] {
				substitution++
			}
			row[j+1] = min(substitution, row[j]+1, previous[j+1]+1)
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], older[j-1]+1)
			}
		}
	}
	return row[len(b)]
}
