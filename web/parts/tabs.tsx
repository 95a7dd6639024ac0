import type { FunctionComponent } from 'preact'
import { usePath, useQueryParameters } from '../live/location.ts'
import './tabs.css'

export type Tab<P> = readonly [name: string, content: FunctionComponent<P>]

/**
 * Shows the tab that `?tab=` selects, or else the first one. The tabs are links, so they can be
 * bookmarked, and work with the keyboard and the back button.
 */
export function Tabs<P extends object>({
  tabs,
  props,
}: {
  readonly tabs: readonly Tab<P>[]
  readonly props: P
}) {
  const [path] = usePath()
  const wanted = useQueryParameters().get('tab')
  const [current, Content] = tabs.find(([name]) => name.toLowerCase() === wanted) ?? tabs[0] ?? []
  return (
    <>
      <nav class="tabs" aria-label="Tabs">
        {tabs.map(([name]) => (
          <a
            key={name}
            href={`#${path}?tab=${name.toLowerCase()}`}
            aria-current={name === current ? 'page' : undefined}
          >
            {name}
          </a>
        ))}
      </nav>
      {Content && <Content {...props} />}
    </>
  )
}
