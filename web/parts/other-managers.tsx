import { nodeName } from '../../services/kinds/object-names.ts'
import { handOver, otherConsoles } from '../live/failover.ts'
import { nodes } from '../live/store.ts'

/**
 * Links to the other managers. Browsers report an untrusted certificate and an unreachable host as
 * the same error, so the text names both causes.
 * @param wereProbed whether the automatic failover has tried them
 */
export function OtherManagers({ wereProbed }: { readonly wereProbed: boolean }) {
  const others = otherConsoles(nodes.value)
  if (others.length === 0) return null
  const cause =
    location.protocol === 'https:'
      ? 'It may not trust their certificates, or they may be unreachable.'
      : 'They may be unreachable.'
  return (
    <p>
      {wereProbed && `This browser could not connect to the other managers. ${cause} `}
      Try opening{' '}
      {others.map(([node, console], at) => (
        <span key={node.id}>
          {at > 0 && ' or '}
          {/* The login code is added on click, so that a copied link does not contain it. */}
          <a
            href={`${console}/${location.hash}`}
            onClick={event => {
              event.preventDefault()
              location.assign(handOver(console))
            }}
          >
            {nodeName(node)}
          </a>
        </span>
      ))}
      .
    </p>
  )
}
