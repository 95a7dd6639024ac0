// The page's location, which is stored in the URL fragment: `#/services/ID/edit?section=routes`.
import { useHashLocation } from 'wouter-preact/use-hash-location'

/** The router's location hook. Unlike wouter's own hook, it omits the query from the path. */
export function usePath(): ReturnType<typeof useHashLocation> {
  const [target, navigate] = useHashLocation()
  return [target.replace(/\?.*/s, ''), navigate]
}

/** Returns the query parameters in the URL fragment. */
export function useQueryParameters(): URLSearchParams {
  const [target] = useHashLocation()
  return new URLSearchParams(target.replace(/^[^?]*/, ''))
}
