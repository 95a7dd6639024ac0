// The console's pages on the simulated cluster, for the browser tests and the screenshots.
import { type Task, TaskState } from '../../proto/index.ts'
import type { Harbour } from './harbour.ts'

/** A page, a string that appears once it has loaded, and a name if its path has a generated ID. */
export type ConsolePage = readonly [path: string, text: string, name?: string]

/** These pages need the containers from simulated-containers.ts. */
const CONTAINER_PAGES: readonly ConsolePage[] = [
  ['/containers', 'crash-looping'],
  ['/containers/grafana', 'ADMIN_PASSWORD='],
  ['/new/containers', 'Environment'],
  ['/containers/grafana/edit', 'Environment'],
  ['/projects/blog', 'blog-db-1'],
]

const isRunning = ({ desiredState, status }: Task): boolean =>
  desiredState === TaskState.RUNNING && status?.state === TaskState.RUNNING

export function pagesOf(harbour: Harbour): readonly ConsolePage[] {
  const idOf = (name: string): string =>
    harbour.world.store.view(tx => tx.byName('service', name))[0]?.id ?? ''
  const taskOf = (name: string): string => harbour.world.tasks(idOf(name)).find(isRunning)?.id ?? ''
  return [
    ['/', 'infra_train'],
    ['/map', 'shop_api.1'],
    ['/services', 'shop_web'],
    ['/new/services', 'Environment'],
    ['/services/shop_api/edit', 'Environment'],
    ['/services/infra_train', 'Suggested fixes'],
    ['/services/shop_web', 'Roll back…'],
    [`/services/${idOf('shop_worker')}`, 'does not exist', 'services-shop_worker'],
    ['/services/shop_web?tab=usage', 'Memory'],
    ['/services/shop_web?tab=revisions', 'web:4.2'],
    ['/services/shop_worker?tab=activity', 'Task history'],
    ['/services/shop_web?tab=settings', 'GREETING'],
    ['/services/infra_nightly', 'Run now…'],
    ['/services/till_cash', 'Running without failures for'],
    [`/tasks/${taskOf('shop_db')}`, 'Container', 'task'],
    ['/stacks', 'infra'],
    ['/new/stacks', 'Compose file'],
    ['/stacks/till', 'registry.example/cash:1 → registry.example/cash:2'],
    ['/stacks/shop', 'Volumes and backups'],
    ['/stacks/shop/edit', 'Values are masked'],
    ['/routes', 'are not included'],
    ['/routes/requests', 'POST shop.example.com/cart'],
    ['/services/site_front?tab=routes', 'renewal failing'],
    ['/logs', 'Logs'],
    ['/logs/shop_web+shop_api', 'GET /cart'],
    [`/shell/${taskOf('shop_api')}`, 'Connected', 'shell-task'],
    ['/shell/service/shop_api', 'Connected'],
    ...(harbour.world.store.view(tx => tx.list('container')).length > 0 ? CONTAINER_PAGES : []),
    ['/nodes', 'h6'],
    ['/nodes/h1', 'zone=north'],
    ['/networks', 'shop_default'],
    ['/volumes', 'shop_db'],
    ['/volumes/shop_data', '7 h ago'],
    ['/backups', 'A backup target is a named'],
    ['/images', 'registry.example/shop/web:4.3'],
    ['/secrets', 'shop_rates'],
    ['/events', 'more events'],
    ['/alerts', 'Problems are not sent anywhere'],
    ['/managers', 'tolerates the loss of 1 manager'],
    ['/people', 'deployer'],
    ['/account', 'Tokens and sessions'],
    ['/audit', 'requires the permission exec'],
    ['/no/such/page', 'Page not found'],
  ]
}
