// Only type-checked.
import { Player, Publisher, SluiceError } from '@sluicemedia/client';

new Publisher({ room: 'demo', token: async () => 'token', stream: new MediaStream() }).close();
document.querySelector('sluice-player')?.player?.pause();
export const statusOf = (error: unknown): number => (error instanceof SluiceError ? error.status : 0);
// @ts-expect-error: it needs a video element
new Player({ room: 'demo' });
