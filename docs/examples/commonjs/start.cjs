// start.cjs
const { auto } = require("balsa");

void auto({ name: "links" }).then((balsa) => {
  exports.balsa = balsa;
  require("./app.cjs");
});
