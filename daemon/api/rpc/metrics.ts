import type { Registry } from 'prom-client'
import { instruments } from '../../../runtime/instruments.ts'

const METHOD = ['grpc_type', 'grpc_service', 'grpc_method'] as const
const SECONDS = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]

/** The metrics of one gRPC method. */
export interface MethodMetrics {
  started(): void
  /**
   * Records a completed call. `code` is the status name (OK on success), and `seconds` is the time
   * elapsed since started().
   */
  handled(code: string, seconds: number): void
  received(): void
  sent(): void
}

/** Returns the conventional gRPC server metrics. They are created once per registry. */
export function serverMetrics(registry: Registry): (type: string, path: string) => MethodMetrics {
  const { counter, histogram } = instruments(registry)
  const started = counter('grpc_server_started_total', 'RPCs started', METHOD)
  const handled = counter('grpc_server_handled_total', 'RPCs finished', [
    ...METHOD,
    'grpc_code',
  ] as const)
  const received = counter('grpc_server_msg_received_total', 'Stream messages received', METHOD)
  const sent = counter('grpc_server_msg_sent_total', 'Stream messages sent', METHOD)
  const seconds = histogram('grpc_server_handling_seconds', 'Unary RPC latency', SECONDS, METHOD)

  return (type, path) => {
    const [, service = '', method = ''] = path.split('/')
    const labels = { grpc_type: type, grpc_service: service, grpc_method: method }
    return {
      started: () => started.inc(labels),
      handled(code, took) {
        handled.inc({ ...labels, grpc_code: code })
        if (type === 'unary') seconds.observe(labels, took)
      },
      received: () => received.inc(labels),
      sent: () => sent.inc(labels),
    }
  }
}
