// The parts of the changed defaults that cannot be checked before the upgrade. Each is reported
// only if the cluster has objects that it could affect.
import { backupMode, pausesIfNeeded } from '../../../services/backup/mode.ts'
import { namesText } from '../../../services/format/counted.ts'
import {
  backups,
  byHost,
  type Finder,
  isFileKnown,
  lacksAddress,
  remoteSecret,
  stacks,
  workloads,
} from './finders.ts'

export const UNCHECKED: readonly Finder[] = [
  ({ unread }) => unread,
  facts =>
    byHost(({ error }) => (error === '' ? [] : [error]))(facts).map(
      reason => `Rules in DOCKER-USER, and clients of the metrics port: ${reason}`,
    ),
  ({ hosts }) =>
    hosts.some(({ error }) => error === '')
      ? ['Scrapers that have not been connected within the last minute, or that use a proxy.']
      : [],
  about(
    stacks(stack => !isFileKnown(stack)),
    names =>
      `The Compose file of ${names}, which the cluster does not have or show. After the upgrade, run: skein deploy --dry-run`,
  ),
  about(
    workloads(({ ports }) => ports.some(lacksAddress)),
    names =>
      `Whether the engines' settings "ip", "iptables" or "default-network-opts" restrict the ports of ${names}. The next deploy's plan shows that.`,
  ),
  about(
    workloads(({ ports }) => ports.length > 0),
    names =>
      `Whether the ports of ${names} can be bound, and are open in the container. After the upgrade, run: skein status`,
  ),
  about(
    backups(remoteSecret),
    names =>
      `Whether the secret for the backups of ${names} has its own RESTIC_PASSWORD. After the upgrade, run: skein status`,
  ),
  about(
    backups(backup => backupMode(backup) === 'pause' || pausesIfNeeded(backup)),
    names => `Whether the backups of ${names} grow, as they do for many small files on ext4.`,
  ),
  about(
    workloads(() => true),
    () =>
      'Health checks that only an image declares, the anonymous volumes of standalone containers, and those that an image declares for a job or hook.',
  ),
  about(
    stacks(() => true),
    () => 'Passwords in commands, health checks, hooks or labels that earlier plans have printed.',
  ),
  () => ['Your scripts and CI jobs, and future changes to your files. See the release notes.'],
]

/** Returns one message about all objects that are found, if there are any. */
function about(find: Finder, message: (names: string) => string): Finder {
  return facts => {
    const found = find(facts)
    return found.length === 0 ? [] : [message(namesText(found))]
  }
}
