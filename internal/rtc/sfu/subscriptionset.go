package sfu

// subscriptionSet is a set whose order depends only on the calls of add and remove. The
// order in which a budget's members are refreshed decides which of them gets spare
// bandwidth, so that of a map would make the result random. The zero value is empty.
type subscriptionSet struct {
	list  []*Subscription
	index map[*Subscription]int // in list
}

func (set *subscriptionSet) len() int { return len(set.list) }

// add adds a subscription that is not in the set.
func (set *subscriptionSet) add(s *Subscription) {
	if set.index == nil {
		set.index = make(map[*Subscription]int)
	}
	set.index[s], set.list = len(set.list), append(set.list, s)
}

// remove removes a subscription that is in the set. The last one takes its place.
func (set *subscriptionSet) remove(s *Subscription) {
	i, last := set.index[s], len(set.list)-1
	set.list[i], set.index[set.list[last]] = set.list[last], i
	set.list[last], set.list = nil, set.list[:last]
	delete(set.index, s)
}

// all is an iterator over the set. The loop may remove its current subscription.
func (set *subscriptionSet) all(yield func(*Subscription) bool) {
	for i := 0; i < len(set.list); {
		s := set.list[i]
		if !yield(s) {
			return
		}
		if i < len(set.list) && set.list[i] == s {
			i++
		}
	}
}
