// Keeps the unchanged parts of a plan identical, so that they are cheap to plan and to compare.

/** Returns `previous` if it has the same entries in the same order, and `next` otherwise. */
export function reuseMap<V>(
  next: ReadonlyMap<string, V>,
  previous: ReadonlyMap<string, V> | undefined,
): ReadonlyMap<string, V> {
  if (previous?.size !== next.size) return next
  const keys = previous.keys()
  for (const [key, value] of next)
    if (keys.next().value !== key || previous.get(key) !== value) return next
  return previous
}
