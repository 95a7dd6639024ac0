// The home of an application: its problems, services, deploys, routes, data and history.
import { Layers } from 'lucide-preact'
import { sealedCopies } from '../../live/copies.ts'
import { useGitLinks } from '../../live/git-links.ts'
import { useQueryParameters } from '../../live/location.ts'
import { may } from '../../live/permissions.ts'
import { allProblems, services } from '../../live/store.ts'
import type { ServiceView } from '../../model/service.ts'
import { shortImage } from '../../model/text.ts'
import { LinkButton } from '../../parts/button.tsx'
import { Empty } from '../../parts/empty.tsx'
import { Loading } from '../../parts/loading.tsx'
import { NameLink } from '../../parts/name.tsx'
import { Page } from '../../parts/page.tsx'
import { PortLinks } from '../../parts/port-links.tsx'
import { ProblemList } from '../../parts/problems.tsx'
import { Revisions } from '../../parts/revisions.tsx'
import { RouteList, useRoutes } from '../../parts/routes.tsx'
import { Section } from '../../parts/section.tsx'
import { Status } from '../../parts/shape.tsx'
import { TaskCount } from '../../parts/strip.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { LinkSection } from '../git/link-section.tsx'
import { StackVolumes } from '../volumes/volumes.tsx'
import { DeployVerdict } from './deploy-verdict.tsx'
import { CopyFailure, CopyNotice, CopyProgress, isCopyBusy } from './sealed-copy.tsx'
import { RemoveStack, StackActions } from './stack-actions.tsx'
import { StackState, type StackView } from './stack-state.tsx'
import {
  Checkpoints,
  type CheckpointsProps,
  RunningRollback,
  UndoRollback,
} from './checkpoints.tsx'
import { useCheckpoints } from '../../live/checkpoints.ts'

/** The list of deploys already shows most of a linked stack's history. */
const LINKED_REVISIONS = 2

const SERVICES: readonly Column<ServiceView>[] = [
  { head: 'Service', cell: ({ id, name }) => <NameLink href={`#/services/${id}`} name={name} /> },
  { head: 'Tasks', cell: view => <TaskCount view={view} /> },
  {
    head: 'State',
    cell: ({ look, text }) => <Status look={look} text={text} />,
    className: 'words',
  },
  {
    head: 'Image',
    cell: ({ service }) => <code>{shortImage(service.spec?.task?.container?.image ?? '')}</code>,
    isExtra: true,
  },
  {
    head: 'Ports',
    cell: ({ service }) => <PortLinks ports={service.endpoint?.ports} />,
    isExtra: true,
  },
]

const ABOVE = [['Stacks', '#/stacks']] as const

export function StackPage({ name }: { readonly name: string }) {
  const copy = sealedCopies.value.get(name)
  if (!copy || !isCopyBusy(copy)) return <DeployedStack name={name} />
  const mayCancel = !copy.removing && may('deploy', name)
  return (
    <Page
      title={name}
      above={ABOVE}
      lead={<CopyProgress copy={copy} />}
      actions={mayCancel && <RemoveStack name={name} services={[]} />}
    >
      <CopyFailure name={name} copy={copy} />
      <CopyNotice copy={copy} />
    </Page>
  )
}

function DeployedStack({ name }: { readonly name: string }) {
  const copy = sealedCopies.value.get(name)
  const own = services.value.filter(({ stack }) => stack === name)
  const found = allProblems.value.filter(({ stack }) => stack === name)
  const git = useGitLinks(name)
  const deployed = Number(useQueryParameters().get('deploy'))
  const hasServices = own.length > 0
  const { data: list, run: refresh } = useCheckpoints(
    hasServices ? name : '',
    own.map(({ service }) => service.meta?.version).join(),
  )
  const checkpoints = list && { name, list, refresh }
  const isRollingBack = list?.checkpoints.some(({ restore }) => restore)
  // A link whose first deploy has not succeeded has no services yet.
  return (
    <Page
      title={name}
      above={ABOVE}
      lead={hasServices ? <StackState services={own} isCapitalized /> : undefined}
      actions={
        hasServices ? (
          <StackActions name={name} services={own} isRollingBack={isRollingBack} />
        ) : (
          copy && may('deploy', name) && <RemoveStack name={name} services={own} />
        )
      }
    >
      {copy ? <CopyNotice copy={copy} /> : !hasServices && <CopyFailure name={name} copy={copy} />}
      {deployed > 0 && <DeployVerdict key={deployed} name={name} revision={deployed} />}
      {found.length > 0 && <ProblemList all={found} />}
      {checkpoints && <RunningRollback {...checkpoints} />}
      {checkpoints && <UndoRollback {...checkpoints} />}
      {hasServices && (
        <Section title="Services">
          <Table label="Services" columns={SERVICES} rows={own} />
        </Section>
      )}
      <LinkSection {...git} />
      {hasServices && (
        <Contents
          name={name}
          services={own}
          isLinked={!!git.links?.length}
          checkpoints={checkpoints}
        />
      )}
      {!hasServices && !git.links && <Loading what="the stack" />}
      {!hasServices && git.links?.length === 0 && (
        <Empty
          icon={Layers}
          actions={
            <LinkButton href="#/new/stacks" icon={Layers}>
              Deploy a stack
            </LinkButton>
          }
        >
          This stack has no services.
        </Empty>
      )}
    </Page>
  )
}

interface ContentsProps extends StackView {
  readonly isLinked: boolean
  readonly checkpoints: CheckpointsProps | undefined
}

function Contents({ name, services: own, isLinked, checkpoints }: ContentsProps) {
  const hasMounts = own.some(({ service }) => service.spec?.task?.container?.mounts.length)
  const hasData = hasMounts || own.some(({ service }) => service.keptVolumes?.slots.length)
  const routed = own.filter(({ service }) => service.spec?.routes.length).map(({ id }) => id)
  return (
    <>
      {routed.length > 0 && <Routes key={routed.join()} serviceIds={routed} />}
      <StackVolumes stack={name} services={own.map(each => each.name)} hasData={hasData} />
      {checkpoints && (hasData || checkpoints.list.checkpoints.length > 0) && (
        <Checkpoints {...checkpoints} />
      )}
      <Revisions
        checkpoints={checkpoints?.list}
        of="stack"
        id={name}
        name={name}
        stack={name}
        firstRows={isLinked ? LINKED_REVISIONS : undefined}
        at={own.map(({ service }) => service.meta?.specVersion).join()}
      />
    </>
  )
}

function Routes({ serviceIds }: { readonly serviceIds: readonly string[] }) {
  const state = useRoutes(serviceIds)
  return (
    <Section title="Routes">
      <RouteList
        state={state}
        empty="The routes take effect when the new revision starts serving."
      />
    </Section>
  )
}
