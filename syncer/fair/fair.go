// Package fair has a queue in which teams take turns, so that one team's ten thousand objects do
// not stand before another team's one.
package fair

// Queue serves its groups in turn, and each group in order. It implements client-go's
// workqueue.Queue, and is not safe for concurrent use.
type Queue[T comparable] struct {
	groupOf func(T) string
	groups  map[string][]T
	turns   []string
	waiting map[T]bool
}

// New makes an empty Queue.
func New[T comparable](groupOf func(T) string) *Queue[T] {
	return &Queue[T]{groupOf: groupOf, groups: map[string][]T{}, waiting: map[T]bool{}}
}

// Push adds an item, unless it waits already.
func (q *Queue[T]) Push(item T) {
	if q.waiting[item] {
		return
	}
	group := q.groupOf(item)
	if len(q.groups[group]) == 0 {
		q.turns = append(q.turns, group)
	}
	q.groups[group], q.waiting[item] = append(q.groups[group], item), true
}

// Pop takes the next item out of a queue that is not empty.
func (q *Queue[T]) Pop() T {
	group, items := q.turns[0], q.groups[q.turns[0]]
	q.turns = q.turns[1:]
	delete(q.groups, group)
	delete(q.waiting, items[0])
	if len(items) > 1 {
		q.groups[group], q.turns = items[1:], append(q.turns, group)
	}
	return items[0]
}

// Len is how many items wait.
func (q *Queue[T]) Len() int { return len(q.waiting) }

// Touch leaves an item where it waits.
func (q *Queue[T]) Touch(T) {}
