// The first page: the problems that need attention, then a summary of the cluster.
import { Layers, Plus } from 'lucide-preact'
import { nodes, problemCount, problems, problemsError, services } from '../../live/store.ts'
import { count } from '../../model/text.ts'
import { Allowed } from '../../parts/allowed.tsx'
import { LinkButton } from '../../parts/button.tsx'
import { lazy } from '../../parts/lazy.tsx'
import { Loading } from '../../parts/loading.tsx'
import { Page } from '../../parts/page.tsx'
import { ProblemList } from '../../parts/problems.tsx'

const Activity = lazy(
  () => import('./activity.tsx').then(part => part.Activity),
  <Loading what="the summary" />,
)

export function Overview() {
  const length = problemCount.value
  const error = problemsError.value
  const none = error === '' ? 'No problems' : 'Overview'
  const running = services.value
    .filter(({ mode }) => mode !== 'job')
    .reduce((sum, view) => sum + view.running, 0)
  return (
    <Page
      title={length === 0 ? none : count(length, 'problem')}
      lead={`${count(nodes.value.length, 'node')} · ${count(running, 'task')} running`}
      actions={
        <Allowed right="deploy" stacks="any">
          <LinkButton href="#/new/services" icon={Plus} isPrimary>
            Create service
          </LinkButton>
          <LinkButton href="#/new/stacks" icon={Layers}>
            Deploy a stack
          </LinkButton>
        </Allowed>
      }
    >
      {error && <p class="error">Failed to check for problems: {error}</p>}
      {length > 0 && <ProblemList all={problems.value} />}
      <Activity />
    </Page>
  )
}
