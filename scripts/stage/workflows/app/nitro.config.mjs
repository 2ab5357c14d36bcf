// oxlint-disable-next-line import/no-default-export
export default {
  modules: ["workflow/nitro"],
  traceDeps: ["balsa"],
  plugins: ["plugin.js"],
  routes: { "/calls/**": "./calls.js" },
};
