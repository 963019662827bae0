export default {
  server: { proxy: { '/token': 'http://127.0.0.1:3000' } },
};
