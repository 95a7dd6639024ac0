// Sends a notification to a channel. All results pass through here, which removes their secrets.
import type { InternetClient } from '../../manager/certificates/internet.ts'
import type { Clock } from '../../runtime/clock.ts'
import { messageOf } from '../../runtime/errors.ts'
import { parseDestination } from '../../services/alerts/destination.ts'
import { DeliveryError, type SendNotification } from '../../services/alerts/notification.ts'
import { channelRequest } from '../../services/alerts/requests.ts'
import { acceptResponse, withoutSecrets } from '../../services/alerts/responses.ts'

const NO_TLS = 'the receiver does not use TLS on this port; check the scheme and port of the URL'

export interface SenderDeps {
  readonly clock: Clock
  readonly internet: Pick<InternetClient, 'request'>
  /** The roots that a receiver's certificate must chain to. If empty, the default roots apply. */
  readonly rootPem: string
}

export function notificationSender({ clock, internet, rootPem }: SenderDeps): SendNotification {
  return async (spec, notification, signal) => {
    const { signingSecret, allowHttp } = spec
    const destination = parseDestination(spec)
    const deliver = async (): Promise<string> => {
      if (destination.type === 'email') {
        const { sendMail } = await import('./mail.ts')
        return sendMail(destination, notification, { allowPlain: allowHttp, rootPem, signal })
      }
      const input = { destination, signingSecret, notification, nowMs: clock.now() }
      const request = channelRequest(destination.type, input)
      const response = await internet.request({ ...request, allowHttp, rootPem, signal })
      return acceptResponse(response, clock.now())
    }
    try {
      return withoutSecrets(await deliver(), destination, signingSecret)
    } catch (error) {
      if (signal.aborted) throw new DeliveryError('the receiver did not respond in time')
      if (/wrong version number/i.test(messageOf(error))) throw new DeliveryError(NO_TLS)
      const reason = withoutSecrets(messageOf(error), destination, signingSecret)
      throw new DeliveryError(reason, error instanceof DeliveryError ? error : {})
    }
  }
}
