import type { ComponentChildren } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { Name } from './name.tsx'
import { ActionWarnings } from './warnings.tsx'

export interface PageProps {
  readonly title: string
  /** Breadcrumb links to the parent pages. */
  readonly above?: readonly (readonly [text: string, href: string])[]
  /** A description or status shown below the title. */
  readonly lead?: ComponentChildren
  readonly actions?: ComponentChildren
  readonly children?: ComponentChildren
  /** Whether the page uses the full width and height. */
  readonly isWide?: boolean
}

/** The page layout. Focuses the title on mount, so that screen readers start there. */
export function Page({ title, above = [], lead, actions, children, isWide }: PageProps) {
  const heading = useRef<HTMLHeadingElement>(null)
  useEffect(() => {
    document.title = `${title} · Skein`
  }, [title])
  useEffect(() => heading.current?.focus({ preventScroll: true }), [])
  return (
    <main id="main" class={isWide ? 'wide' : ''}>
      {above.length > 0 && (
        <nav aria-label="Breadcrumb" class="above">
          {above.map(([text, href]) => (
            <a key={href} href={href}>
              {text}
            </a>
          ))}
        </nav>
      )}
      <header>
        <div>
          <h1 ref={heading} tabIndex={-1}>
            <Name>{title}</Name>
          </h1>
          {lead !== undefined && <div class="lead">{lead}</div>}
        </div>
        {actions && <div class="actions">{actions}</div>}
      </header>
      <ActionWarnings />
      {children}
    </main>
  )
}
