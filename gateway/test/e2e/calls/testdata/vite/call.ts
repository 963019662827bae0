import { Room, type ChatMessage } from '@sluicemedia/client';

const given = new URLSearchParams(location.hash.slice(1));
const room = new Room({ server: given.get('server')!, room: 'secret', token: async () => 'member-key', key: given.get('key')! });
const show = ({ text }: ChatMessage) => document.body.append(text);
room.addEventListener('videoadded', ({ detail }) => document.body.append(detail.video));
room.addEventListener('message', ({ detail }) => show(detail));
await room.join();
await room.publish(await navigator.mediaDevices.getUserMedia({ audio: true, video: { width: 160, height: 90 } }));
await room.send(`from ${location.origin}`);
