import { useEffect, useState } from 'preact/hooks'
import type { GitLinkStatus } from '../../proto/index.ts'
import { hasCode, messageOf } from '../../runtime/errors.ts'
import { linkedStack } from '../../services/git/link-text.ts'
import { control } from './call.ts'
import { repeat } from './repeat.ts'

const PAUSE_MS = 2_000

export interface GitLinksQuery {
  /** Undefined until the first response. */
  readonly links?: readonly GitLinkStatus[]
  readonly error: string
  readonly reload: () => void
}

/**
 * Reads the links that the user may view, and polls only while there are any.
 * @param stack if set, only this stack's link
 */
export function useGitLinks(stack?: string): GitLinksQuery {
  const [state, setState] = useState<Omit<GitLinksQuery, 'reload'>>({ error: '' })
  const [reloads, setReloads] = useState(0)
  useEffect(() => {
    let isCurrent = true
    const stop = repeat(async () => {
      try {
        const links = await readLinks(stack)
        if (isCurrent) setState({ links, error: '' })
        if (links.length === 0) stop()
      } catch (thrown) {
        if (isCurrent) setState(({ links = [] }) => ({ links, error: messageOf(thrown) }))
      }
      return PAUSE_MS
    })
    return () => {
      isCurrent = false
      stop()
    }
  }, [stack, reloads])
  return { ...state, reload: () => setReloads(count => count + 1) }
}

/** Returns no links if the user may not view any. */
export async function readLinks(stack?: string): Promise<readonly GitLinkStatus[]> {
  try {
    const { links } = await control.listGitLinks({})
    const wanted = stack?.toLowerCase()
    return links.filter(each => !wanted || linkedStack(each).toLowerCase() === wanted)
  } catch (error) {
    if (hasCode(error, 'PermissionDenied')) return []
    throw error
  }
}
