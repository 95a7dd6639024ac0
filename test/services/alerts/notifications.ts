// Builds notifications for the tests of alert channels.
import type { Notification, NotificationItem } from '../../../services/alerts/notification.ts'

export const NOW_MS = 1_800_000_000_000

export function anItem(change: Partial<NotificationItem> = {}): NotificationItem {
  return {
    state: 'firing',
    severity: 'critical',
    code: 'node-down',
    kind: 'node',
    id: 'n2',
    name: 'h2',
    stack: '',
    message: 'is down',
    remedy: 'skein node ls',
    sinceMs: NOW_MS - 300_000,
    affected: [],
    ...change,
  }
}

export function aNotification(items: readonly NotificationItem[] = [anItem()]): Notification {
  return { id: 'm1', cluster: 'prod', consoleUrl: 'https://10.0.0.1:2443', timeMs: NOW_MS, items }
}
