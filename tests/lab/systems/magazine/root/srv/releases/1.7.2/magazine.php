<?php
require '/srv/plugin/magazine.php';
