import { Fragment } from 'preact'

const SHOWN = 8

/** Links to the services and standalone containers that use an object. */
export function UsedBy({
  services,
  containers = [],
}: {
  readonly services: readonly string[]
  readonly containers?: readonly string[]
}) {
  const links = [
    ...services.map(name => ({ name, href: `#/services/${encodeURIComponent(name)}` })),
    ...containers.map(name => ({ name, href: `#/containers/${encodeURIComponent(name)}` })),
  ]
  if (links.length === 0) return <span class="soft">nothing</span>
  return (
    <>
      {links.slice(0, SHOWN).map(({ name, href }, at) => (
        <Fragment key={href}>
          {at > 0 && ', '}
          <a href={href}>{name}</a>
        </Fragment>
      ))}
      {links.length > SHOWN && ` and ${links.length - SHOWN} more`}
    </>
  )
}
