<?php
error_log('Error establishing a database connection to ' . DB_HOST . ': ' . mysqli_connect_error());
http_response_code(500);
exit('Error establishing a database connection');
