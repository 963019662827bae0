import { Player, type PlayerState } from '@sluicemedia/client/player';

const player = new Player({ server: location.hash.slice(1), room: 'demo', video: document.querySelector('video')! });
player.addEventListener('statechange', () => {
  const state: PlayerState = player.state;
  document.querySelector('p')!.textContent = `${state} by ${player.protocol}`;
});
