// Warns that the next deploy of a stack undoes a change made outside its Compose file.
import type { ComponentChildren } from 'preact'
import type { Annotations } from '../../proto/index.ts'
import { STACK_LABEL } from '../../services/project/compose-project.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { readLinks } from '../live/git-links.ts'
import { useQuery } from '../live/query.ts'
import { tables } from '../live/store.ts'
import { stackOf } from '../model/rights.ts'

/** `docker stack deploy` sets this label on its services, and stores no stack object. */
const DOCKER_STACK_IMAGE = 'com.docker.stack.image'

interface StackMember {
  readonly spec: { readonly annotations: Annotations | null } | null
}

/** Shows a notice for each stack that one of the objects was deployed with. */
export function DeployNotice({ objects }: { readonly objects: readonly StackMember[] }) {
  const stacks = [...new Set(objects.filter(isDeclared).map(stackOf))]
  return (
    <>
      {stacks.map(stack => (
        <StackNotice key={stack} stack={stack} />
      ))}
    </>
  )
}

/** @param stack '' if no stack declares the setting */
export function StackNotice({ stack }: { readonly stack: string }) {
  if (stack === '') return null
  return (
    <LinkNotice stack={stack}>
      <p class="notice wait">
        The next deploy of the stack {stack} undoes this change. To keep it,{' '}
        <a href={`#/stacks/${stack}/edit`}>edit the stack</a> instead.
      </p>
    </LinkNotice>
  )
}

/** @param children shown instead if the stack has no Git link */
export function LinkNotice({
  stack,
  children,
}: {
  readonly stack: string
  readonly children?: ComponentChildren
}) {
  const spec = useQuery(() => readLinks(stack), [stack]).data?.[0]?.link?.spec
  if (!spec) return <>{children}</>
  return (
    <p class="notice wait">
      The stack {stack} is deployed from {spec.url}, and the next commit replaces this change. To
      keep it, commit it instead.
    </p>
  )
}

/** Whether a stack was deployed from a Compose file, rather than only named in a label. */
export function isDeployed(stack: string): boolean {
  return [...tables.stack.value.values()].some(each => nameOf(each) === stack.trim())
}

function isDeclared({ spec }: StackMember): boolean {
  const labels = spec?.annotations?.labels ?? {}
  return DOCKER_STACK_IMAGE in labels || isDeployed(labels[STACK_LABEL] ?? '')
}
