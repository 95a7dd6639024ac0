// The output of `docker inspect`, which holds the settings that the managers pass through.
import type { ConsoleTaskRow } from '../../../proto/console.ts'
import { apiRequest } from '../../live/call.ts'
import { type QueryState, useQuery } from '../../live/query.ts'

/** The fields that the page displays. Docker Engine omits or nulls empty ones. */
export interface InspectedContainer {
  readonly RestartCount: number
  readonly State: {
    readonly StartedAt: string
    readonly FinishedAt: string
    readonly Error: string
    readonly Health?: {
      readonly Log?: readonly { readonly ExitCode: number; readonly Output: string }[] | null
    }
  }
  readonly Path?: string
  readonly Args?: readonly string[] | null
  readonly Config: {
    readonly Env?: readonly string[] | null
    readonly User?: string
    readonly Labels?: Readonly<Record<string, string>> | null
  }
  readonly HostConfig: {
    readonly RestartPolicy?: { readonly Name: string; readonly MaximumRetryCount?: number }
    readonly Memory?: number
    readonly NanoCpus?: number
  }
  readonly Mounts?: readonly InspectedMount[] | null
  readonly NetworkSettings: {
    readonly Networks?: Readonly<Record<string, InspectedEndpoint>> | null
  }
}

export interface InspectedMount {
  readonly Type: string
  readonly Name?: string
  readonly Source: string
  readonly Destination: string
  readonly RW: boolean
}

export interface InspectedEndpoint {
  readonly IPAddress: string
  readonly GlobalIPv6Address?: string
  readonly Aliases?: readonly string[] | null
}

/** Inspects the task's container, and does so again whenever the task changes. */
export function useInspect({
  containerId,
  version,
}: ConsoleTaskRow): QueryState<InspectedContainer | undefined> {
  return useQuery(
    async () =>
      containerId === ''
        ? undefined
        : apiRequest<InspectedContainer>('GET', `/api/docker/containers/${containerId}/json`),
    [containerId, version],
  )
}
