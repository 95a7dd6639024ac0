<%--
  A guest book in plain text. POST adds an entry: the author goes to the database, the message to a
  file. Every request lists all entries.
--%><%@ page contentType="text/plain; charset=UTF-8" session="false"
  import="java.nio.file.*, java.sql.*, javax.naming.InitialContext, javax.sql.DataSource" %><%
Path messages = Path.of("/var/lib/guestbook");
DataSource database = InitialContext.doLookup("java:comp/env/jdbc/guestbook");
request.setCharacterEncoding("UTF-8");

try (Connection connection = database.getConnection()) {
  if (request.getMethod().equals("POST")) {
    String author = request.getParameter("author");
    String message = request.getParameter("message");
    if (author == null || author.length() > 100 || message == null) {
      response.sendError(400, "author (up to 100 characters) and message are required");
      return;
    }
    // The entry becomes visible only after its file is written.
    connection.setAutoCommit(false);
    String sql = "INSERT INTO entries (author) VALUES (?)";
    try (PreparedStatement insert = connection.prepareStatement(sql, Statement.RETURN_GENERATED_KEYS)) {
      insert.setString(1, author);
      insert.executeUpdate();
      ResultSet keys = insert.getGeneratedKeys();
      keys.next();
      Files.writeString(messages.resolve(keys.getInt(1) + ".txt"), message);
    }
    connection.commit();
  }

  try (Statement select = connection.createStatement()) {
    ResultSet rows = select.executeQuery("SELECT id, author FROM entries ORDER BY id");
    while (rows.next()) {
      String message = Files.readString(messages.resolve(rows.getInt("id") + ".txt"));
      out.println(rows.getString("author") + ": " + message);
    }
  }
}
%>
