// The keys that a compose file may contain, grouped by section.
import { FIELDS } from '../container/fields.ts'
import { keys } from './key-support.ts'
import { composeKeys } from '../spec/field-table.ts'
import { PLACEMENT_FIELDS, RESTART_FIELDS, UPDATE_FIELDS } from '../spec/service-fields.ts'

export { HEALTHCHECK } from '../container/healthcheck.ts'
export { HOOK } from '../container/hooks.ts'
export { ULIMIT } from '../container/ulimits.ts'

export const FILE = keys(
  'version name include services jobs networks volumes configs secrets x-skein',
  {},
  {
    models:
      'not supported in a cluster; run the model server as a service and pass its address in "environment"',
  },
)

export const FILE_EXTRA = keys('atomic backup checkpoint paths')
export const PATH_EXTRA = keys('kind sync')
export const INCLUDE = keys('path project_directory env_file')
export const EXTENDS = keys('service file')
/** A job also has the keys of a service. */
export const JOB = keys('triggers', {}, { extends: 'not supported for jobs; use a YAML anchor' })
export const TRIGGERS = keys('manual schedule')
export const TRIGGER_SCHEDULE = keys('cron timezone concurrency missed_fires')
export const ENV_FILE = keys('path required format')

const IGNORED_CPU_SET = 'ignored because nodes have different CPUs'
const IGNORED_REALTIME = 'ignored because the cluster does not support real-time CPU scheduling'
const WINDOWS = 'ignored because it only applies to Windows containers'
const IGNORED_SINGLE_HOST = 'ignored because it only applies to docker compose on a single host'

/** Container keys that are declared in the field table and need no dedicated parsing code. */
const FIELD_KEYS = Object.values(FIELDS).flatMap(({ compose }) => compose ?? [])

export const SERVICE = keys(
  `image build volumes_from command entrypoint environment env_file label_file ports volumes
   networks configs secrets depends_on labels user devices tmpfs dns dns_search dns_opt logging security_opt
   pull_policy network_mode gpus memswap_limit mem_swappiness mem_limit mem_reservation cpus
   cpu_quota cpu_period pids_limit expose profiles restart scale deploy extends pre_start
   ${FIELD_KEYS.join(' ')}`,
  {
    container_name: [
      'naming',
      'used only as a network alias; the cluster generates container names',
    ],
    links: [
      'naming',
      'not needed because services on the same network can reach each other by name',
    ],
    external_links: [
      'naming',
      'ignored because services on the same network can reach each other by name',
    ],
    attach: ['tooling', IGNORED_SINGLE_HOST],
    develop: ['tooling', IGNORED_SINGLE_HOST],
    blkio_config: ['resources', 'ignored because nodes have different disks'],
    cpu_count: ['nothing', WINDOWS],
    cpu_percent: ['nothing', WINDOWS],
    cpu_rt_period: ['resources', IGNORED_REALTIME],
    cpu_rt_runtime: ['resources', IGNORED_REALTIME],
    cpu_shares: ['resources', 'ignored; use deploy.resources.reservations.cpus instead'],
    cpuset: ['resources', IGNORED_CPU_SET],
    credential_spec: ['nothing', WINDOWS],
    mac_address: ['naming', 'ignored because the cluster assigns MAC addresses'],
    pull_refresh_after: ['tooling', 'ignored; use pull_policy instead'],
    oom_kill_disable: [
      'resources',
      'ignored because a node that runs out of memory must be able to kill a task',
    ],
    storage_opt: ['resources', 'ignored because nodes may use different storage drivers'],
    uts: ['extra access', 'ignored; use hostname instead'],
    volume_driver: ['naming', 'ignored; set the driver in the top-level "volumes" section instead'],
  },
  {
    annotations:
      'not supported, and container runtimes can read restrictions from them; use labels for metadata',
    net: 'this version 1 key is not supported; use "networks" or "network_mode" instead',
    log_driver: 'this version 1 key is not supported; use logging.driver instead',
    log_opt: 'this version 1 key is not supported; use logging.options instead',
    dockerfile: 'this version 1 key is not supported; use build.dockerfile instead',
    models:
      'not supported because the cluster has no model runner; run the model server as a service and pass its address in "environment"',
    provider:
      'not supported because providers are docker compose plugins that run on a single host; run the dependency in a container, or create it beforehand and pass its address in "environment"',
    use_api_socket:
      'not supported because tasks do not have an API socket; mount a socket explicitly instead',
  },
)

const STEP_KEYS = `image entrypoint command user privileged cap_add read_only working_dir environment
   per_replica x-skein`
/** The other keys of a container, which Compose lets a step override too. */
const INHERITED_STEP_KEYS = `annotations blkio_config cap_drop cgroup cgroup_parent configs cpu_count
   cpu_percent cpu_period cpu_quota cpu_rt_period cpu_rt_runtime cpu_shares cpus cpuset credential_spec
   device_cgroup_rules devices dns dns_opt dns_search domainname env_file extra_hosts gpus group_add
   hostname init ipc isolation label_file labels logging mac_address mem_limit mem_reservation
   mem_swappiness memswap_limit models network_mode networks oom_kill_disable oom_score_adj pid pids_limit
   platform pull_policy pull_refresh_after runtime secrets security_opt shm_size stop_grace_period
   stop_signal storage_opt sysctls tmpfs ulimits umask use_api_socket userns_mode uts volumes volumes_from`
const INHERITED =
  'not supported in a step, which inherits this setting from its service; set it there, or run the step as a service of its own with depends_on and service_completed_successfully'

export const PRE_START = keys(
  STEP_KEYS,
  {},
  Object.fromEntries(INHERITED_STEP_KEYS.split(/\s+/).map(key => [key, INHERITED])),
)
export const PRE_START_EXTRA = keys('timeout force')
export const DEPENDENCY = keys('condition required restart')
export const LOGGING = keys('driver options')
export const DEVICE = keys('source target permissions')
export const DEVICE_REQUEST = keys('driver count device_ids capabilities options')

export const PORT = keys('target published protocol mode host_ip name x-skein', {
  app_protocol: ['tooling', 'ignored because the cluster forwards traffic without inspecting it'],
})
export const PORT_EXTRA = keys('client_ip')

export const MOUNT = keys(
  'type source target read_only consistency bind volume tmpfs image',
  {},
  { cluster: 'cluster volumes (CSI) are not supported' },
)
export const MOUNT_BIND = keys('propagation create_host_path recursive selinux')
export const MOUNT_VOLUME = keys('nocopy subpath', {
  labels: ['tooling', 'ignored; set the labels in the top-level "volumes" section instead'],
})
export const MOUNT_TMPFS = keys('size mode')
export const MOUNT_IMAGE = keys('subpath')

export const ATTACHMENT = keys(
  'aliases ipv4_address ipv6_address driver_opts use_service_name_alias',
  {
    priority: ['naming', 'ignored because all networks are attached before the task starts'],
    gw_priority: ['naming', 'ignored because the cluster selects the default gateway'],
    interface_name: ['naming', 'ignored because the cluster assigns interface names'],
    link_local_ips: ['naming', 'ignored because the cluster assigns IP addresses'],
    mac_address: ['naming', 'ignored because the cluster assigns MAC addresses'],
  },
)

export const DEPLOY = keys(
  'mode replicas endpoint_mode labels placement resources restart_policy update_config rollback_config',
)
export const RESOURCES = keys('limits reservations')
export const LIMITS = keys('cpus memory pids')
export const RESERVATIONS = keys('cpus memory generic_resources devices', {
  pids: ['resources', 'ignored because the number of processes can be limited but not reserved'],
})
export const GENERIC_RESOURCE = keys('discrete_resource_spec')
export const DISCRETE_RESOURCE = keys('kind value')
export const PLACEMENT = keys(`constraints preferences ${composeKeys(PLACEMENT_FIELDS)}`)
export const PREFERENCE = keys('spread')
export const RESTART_POLICY = keys(composeKeys(RESTART_FIELDS))
export const UPDATE_CONFIG = keys(composeKeys(UPDATE_FIELDS))

export const BUILD = keys(
  `context dockerfile dockerfile_inline target args secrets ssh cache_from cache_to no_cache no_cache_filter pull
   additional_contexts extra_hosts labels network platforms shm_size tags entitlements`,
  {
    isolation: ['nothing', WINDOWS],
    ulimits: ['resources', 'ignored because BuildKit applies its own limits'],
    privileged: ['extra access', 'ignored; use entitlements instead'],
    provenance: ['tooling', 'ignored because provenance attestations are not pushed'],
    sbom: ['tooling', 'ignored because SBOM attestations are not pushed'],
  },
)

export const BUILD_SECRET = keys('source target uid gid mode')

export const NETWORK = keys(
  'driver driver_opts ipam internal attachable external name labels enable_ipv6 enable_ipv4',
)
export const IPAM = keys('driver config', {
  options: ['naming', 'ignored because the cluster assigns IP addresses'],
})
export const SUBNET = keys('subnet gateway ip_range aux_addresses')
export const VOLUME = keys(
  'driver driver_opts external name labels x-skein',
  {},
  {
    'x-cluster-spec': 'cluster volumes (CSI) are not supported',
  },
)
export const EXTERNAL = keys('name')
export const CONFIG = keys('file content environment external name labels template_driver x-skein')
export const SECRET = keys(
  'file environment external name labels template_driver driver driver_opts x-skein',
  {},
  { content: 'secrets cannot be defined inline; use "file", "environment" or "external" instead' },
)
export const PAYLOAD_EXTRA = keys('keep decrypt')
export const REFERENCE = keys('source target uid gid mode x-skein')
export const REFERENCE_EXTRA = keys('on_change')
