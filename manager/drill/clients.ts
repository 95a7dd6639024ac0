// A manager reaches other systems only through these injected clients. A drill disables them all.
import { disabledInDrill } from '../../services/node/drill.ts'
import type { AlertTransport } from '../alerts/send.ts'
import type { InternetClient } from '../certificates/internet.ts'
import type { SaveState } from '../cluster-backup/loop.ts'
import type { GitRunner } from '../git/runner.ts'
import type { ExternalCaClient } from '../nodes/ca/cfssl.ts'

export interface OutboundClients {
  /** Clients for external CAs. Undefined if external CAs are not supported. */
  readonly signers?: ExternalCaClient | undefined
  /** If undefined, no certificates are ordered and no host names are resolved. */
  readonly internet?: InternetClient | undefined
  /** If undefined, no alerts are sent. */
  readonly alerts?: AlertTransport | undefined
  /** If undefined, Git links deploy nothing. */
  readonly git?: GitRunner | undefined
  /** Writes a backup of this manager's state. If undefined, no cluster backups are taken. */
  readonly save?: SaveState | undefined
}

/**
 * Wraps the clients so that they reject in a drill. A new client or method does not compile until
 * it is listed here.
 * @param isDrill is called for each request, because a manager that joins has no state at first
 */
export function guardedClients(
  { signers, internet, alerts, git, save }: OutboundClients,
  isDrill: () => boolean,
): Required<OutboundClients> {
  const guard =
    <Args extends unknown[], Result>(what: string, call: (...args: Args) => Promise<Result>) =>
    (...args: Args): Promise<Result> =>
      isDrill() ? Promise.reject(disabledInDrill(what)) : call(...args)
  return {
    signers: signers && {
      post: guard('external CAs', (...args) => signers.post(...args)),
      reach: guard('external CAs', (...args) => signers.reach(...args)),
    },
    internet: internet && {
      resolveHost: guard('DNS checks', name => internet.resolveHost(name)),
      resolveText: guard('DNS checks', name => internet.resolveText(name)),
      request: guard('outbound requests', request => internet.request(request)),
      probe: guard('outbound requests', probe => internet.probe(probe)),
    },
    alerts: alerts && {
      send: guard('alerts', (...args) => alerts.send(...args)),
      get consoleAddress() {
        return alerts.consoleAddress
      },
    },
    git: git && {
      heads: guard('Git links', (...args) => git.heads(...args)),
      checkOut: guard('Git links', (...args) => git.checkOut(...args)),
      scanHostKeys: guard('Git links', (...args) => git.scanHostKeys(...args)),
      keyPair: guard('Git links', key => git.keyPair(key)),
    },
    save: save && guard('backups', save),
  }
}
