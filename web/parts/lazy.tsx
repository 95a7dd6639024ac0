import type { ComponentChildren, ComponentType, FunctionComponent } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { Alert } from './alert.tsx'
import { Loading } from './loading.tsx'

export const LOADING_PAGE = (
  <main id="main">
    <Loading what="the page" />
  </main>
)

/**
 * A component whose code is loaded when it is first shown.
 * @param placeholder shown until then
 */
export function lazy<P extends object>(
  load: () => Promise<ComponentType<P>>,
  placeholder: ComponentChildren = LOADING_PAGE,
): FunctionComponent<P> {
  let known: ComponentType<P> | undefined
  return function Lazy(props: P) {
    const [, setLoaded] = useState(known !== undefined)
    const [error, setError] = useState('')
    useEffect(() => {
      if (known) return
      load().then(
        component => {
          known = component
          setLoaded(true)
        },
        () => setError('Failed to load part of the console. Reload the page.'),
      )
    }, [])
    if (known) {
      const Known = known
      return <Known {...props} />
    }
    if (error === '') return placeholder
    const alert = <Alert text={error} />
    return placeholder === LOADING_PAGE ? <main id="main">{alert}</main> : alert
  }
}
