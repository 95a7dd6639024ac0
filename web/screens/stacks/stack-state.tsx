import { capitalize } from '../../../services/kinds/enum-names.ts'
import type { ServiceView } from '../../model/service.ts'
import { Status } from '../../parts/shape.tsx'

export interface StackView {
  readonly name: string
  readonly services: readonly ServiceView[]
}

/** The number of troubled services that a stack's state names. */
const NAMED_MAX = 3
const RUNNING = { look: 'running', text: 'running' } as const

export function StackState({
  services: own,
  isCapitalized = false,
}: Pick<StackView, 'services'> & { readonly isCapitalized?: boolean }) {
  const troubled = (['failed', 'waiting'] as const).flatMap(state =>
    own.filter(({ look, service }) => look === state && !service.oneOff),
  )
  const [first] = troubled
  if (!first) {
    const stopped = own.filter(({ service }) => service.stopped)
    const { look, text } = stopped.find(each => each.look === 'stopping') ?? stopped[0] ?? RUNNING
    return <Status look={look} text={isCapitalized ? capitalize(text) : text} />
  }
  const named = troubled.slice(0, NAMED_MAX).map(({ name, text }) => `${name} ${text}`)
  const more = troubled.length > NAMED_MAX ? ` and ${troubled.length - NAMED_MAX} more` : ''
  return <Status look={first.look} text={named.join(', ') + more} />
}
